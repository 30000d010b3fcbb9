# shellcheck shell=sh
# What the scripts in the emulated machines share.

ok() { echo "ok: $* ($(cut -d . -f 1 /proc/uptime) s after the boot)"; }

# eventually runs a command line until it succeeds.
eventually() {
	for _ in $(seq 60); do
		if eval "$1"; then return; fi
		sleep 2
	done
	return 1
}

# fails is the negation that set -e does not ignore.
fails() { ! "$@"; }
