install -d -m 755 {{.Challenges}}
cd {{.Challenges}}
[ -L .well-known ] || { [ ! -e .well-known ] || mv --backup=numbered -T .well-known well-known.orig; ln -s /srv/site/acme .well-known; }
