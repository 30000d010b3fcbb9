install -d -m 755 {{.challenges}}
cd {{.challenges}}
[ -L .well-known ] || { [ ! -e .well-known ] || mv --backup=numbered -T .well-known well-known.orig; ln -s /srv/site/acme .well-known; }
