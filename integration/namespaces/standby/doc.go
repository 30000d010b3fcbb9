// Package standby spoils and repairs the standby of a pair with real daemons, Apache and nginx.
package standby
