{{template "mark" .}}
mark data
