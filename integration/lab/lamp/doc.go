// Package lamp tests the example conf/examples/ha-lamp on real kernels: six machines with
// Debian's nginx, php-fpm, WordPress, MariaDB, NFS and DRBD. It follows the steps of the example's README
// and uses its files unchanged. Then an editor writes to the site while each machine and program fails once
// (integration/lab/scenario). site.go has the few changes that only the lab needs.
// "make lab RUN=lamp" runs it.
package lamp
