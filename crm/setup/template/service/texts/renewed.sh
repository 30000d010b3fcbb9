#!/bin/sh
# The machine that runs {{.Name}} gives each renewed certificate to the other one.
PATH=$PATH:/usr/local/sbin:/usr/sbin
[ -e {{.Volume.Mount}}/files ] || exit 0
for node in {{words .Nodes.List}}; do
	[ "$node" = "$(crm_node --name)" ] || exec crm cluster copy --yes --to "$node" /etc/letsencrypt
done
