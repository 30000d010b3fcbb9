password=$(crm resource secret get fence-{{.Peer}} password)
printf '%s\n' action=status ip={{.Address}} username={{.BMCUser}} {{.BMCOptions}} "password=$password" | fence_ipmilan || {
	echo "check bmc=, bmc-user= and bmc-options=; crm resource secret set fence-{{.Peer}} password -C sets another password" >&2
	exit 1
}
