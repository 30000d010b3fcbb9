// Package database tests ocf:systole:mysql as a promotable clone under real daemons, on nodes with their own kernels, once with
// MariaDB and once with MySQL. Clients write all the time, and no row that was acknowledged may be lost: the primary loses its
// power and returns, the packets between the servers are dropped, and the primary loses its power while the replica lags by minutes.
// TestRandomFaults compares both servers after each of SYSTOLE_COUNT power cuts, kills and switchovers, which it draws
// from SYSTOLE_SEED.
//
// Run it with make lab RUN=database. SYSTOLE_MYSQL is the directory that has MySQL's bin/mysqld. It must be below /usr, /opt
// or /var, which the nodes see.
package database
