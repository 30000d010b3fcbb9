{{template "as web user"}} rm -f {{.content}}/mu-plugins/systole-farm.php
