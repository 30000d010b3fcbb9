// Package pair is the lab's suite for the sites of two machines. It installs the package on Debian with systemd, types the commands of
// the README, and lets machines and links fail while clients use the site. It has only tests: make lab RUN=pair.
package pair
