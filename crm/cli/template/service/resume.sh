for id in {{range split .mounted}}{{$.prefix}}dir-{{id .}} {{end}}; do
	if crm_resource --resource "$id" --query-xml 2>/dev/null | grep -q target-role; then
		crm resource meta "$id" delete target-role
		cibadmin --delete --xpath "//primitive[@id='$id']/meta_attributes[not(*)]" || true # it may have others
	fi
done
