package website

import "testing"

func TestHTTPS(t *testing.T) {
	eachServer(t, func(s *site, web string) {
		s.apply(web, "archive="+s.serveArchive())
		s.tryCertificates()
	})
}

// tryCertificates turns HTTPS on with chains that clients reject and accept, and off again.
func (s *site) tryCertificates() {
	s.sh(s.active(), "site="+url+`; host=${site#http://}; cd /tmp; exec 2>&1; set -x
		new="openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90"
		$new -subj /CN=root -keyout root.key -out root.pem
		$new -subj /CN=middle -keyout middle.key -out middle.pem -CA root.pem -CAkey root.key
		$new -subj /CN=site -addext subjectAltName=IP:$host -keyout leaf.key -out leaf.pem -CA middle.pem -CAkey middle.key
		cat root.pem >> /etc/ssl/certs/ca-certificates.crt
		cat leaf.pem middle.pem > chain.pem

		crm site https --key leaf.key --certificate leaf.pem | grep 'clients may reject'
		until crm health | grep 'unknown issuer'; do sleep 1; done
		crm site https --key leaf.key --certificate chain.pem | grep 'answers at https:'
		crm site https --key leaf.key --certificate leaf.pem 2>&1 | grep 'nothing was changed'
		curl -fsS --cacert root.pem https://$host/ | grep -c 'Hello world'

		crm site https --off
		until curl -fsS $site/ | grep -c "$site/"; do sleep 1; done
		until crm health; do sleep 1; done`)
}
