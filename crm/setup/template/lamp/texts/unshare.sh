{{template "as web user"}} rm -f {{.Content}}/mu-plugins/systole-farm.php
