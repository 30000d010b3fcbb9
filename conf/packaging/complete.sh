#!/bin/sh
# Adds to an installed tree what only packages have: the configuration file, compressed manual pages and the examples.
#
# usage: complete.sh TREE
set -eu
tree=$1 here=$(dirname "$0")
install -D -m 644 "$here/../systole.conf.sample" "$tree/etc/systole/systole.conf"
gzip -9n "$tree"/usr/share/man/man?/*.?
install -d "$tree/usr/share/doc/systole/examples"
cp -R "$here/../examples/." "$tree/usr/share/doc/systole/examples/"
rm "$tree"/usr/share/doc/systole/examples/*.go
rm -f "$tree/usr/sbin/ipvsadm" "$tree/usr/share/man/man8/ipvsadm.8.gz" # the program is made where it is missing, after the installation
