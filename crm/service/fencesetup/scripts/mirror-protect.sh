# CONF RESOURCE: gives a running mirror the options of the sections net and options of its file; see mirror-adjust.sh.
drbdadm --config-file="$1" dump "$2" >/dev/null
drbdadm --config-file="$1" cstate "$2" >/dev/null 2>&1 || exit 0
commands=$(drbdadm --config-file="$1" --dry-run adjust "$2")
printf '%s\n' "$commands" | sed -En '/ (net|resource)-options /p' | PATH=$PATH:/lib/drbd sh -e
