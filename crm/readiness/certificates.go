package readiness

import (
	"time"
)

// This file judges the certificates of the servers behind a virtual IP.

// Validity is the period for which clients accept a certificate.
type Validity struct {
	// Subject says which certificate it is: "of example.org at 192.0.2.1:443", or "in /etc/ssl/site.pem".
	Subject    string
	From, Till time.Time
	// ClientsGetIt is true if it is known to be in use. Otherwise it may be that of a retired site, and is no outage.
	ClientsGetIt bool
	// OtherName is the host name in the certificate, if that is no longer the name that clients ask for; otherwise "".
	OtherName string
}

// expiryNotice is how long before a certificate's end its owner is warned. certbot renews 30 days before.
const expiryNotice = 14 * 24 * time.Hour

// IsValidAt reports whether clients accept the certificate at some time.
func (v Validity) IsValidAt(now time.Time) bool { return !now.Before(v.From) && !now.After(v.Till) }

// JudgeCertificates returns the finding of the kind [Certificate]. The first certificate that clients reject makes it
// [Faulty]. Otherwise the first one that ends soon, or is invalid but may be unused, makes it [Expiring].
// unnamed are the ports with TLS for which no host name is known, so that the right certificate cannot be requested.
func (a Address) JudgeCertificates(all []Validity, unnamed []Port, now time.Time) Finding {
	f := Finding{Key: Key{Certificate, a.Resource}, Node: a.Node, Verdict: Passed}
	if all == nil && unnamed != nil {
		return f.With(NotChecked, "its certificates, because no name is known to ask for at "+join(unnamed, " and ", Port.String))
	}
	for _, v := range all {
		subject := "The certificate " + v.Subject
		left, day := v.Till.Sub(now), v.Till.UTC().Format(time.DateOnly)
		fault := subject + " expired on " + day
		if now.Before(v.From) {
			fault = subject + " is not valid before " + v.From.UTC().Format(time.DateTime) + " UTC"
		}
		endsSoon := left < min(expiryNotice, v.Till.Sub(v.From)/5) // warn later about a short-lived certificate
		switch {
		case v.OtherName != "":
			f.Confirmed, f.Remedy = true, "Install the right certificate on "+a.Node+". If that name is retired, remove it from the server's configuration."
			return f.With(Faulty, subject+" has been replaced with one for "+v.OtherName)
		case !v.IsValidAt(now) && v.ClientsGetIt:
			f.Confirmed = true // waiting would not change it
			return f.With(Faulty, fault)
		case f.Verdict == Expiring: // the first one is reported
		case !v.IsValidAt(now):
			f = f.With(Expiring, fault)
		case endsSoon:
			f = f.With(Expiring, subject+" expires on "+day)
		}
	}
	return f
}
