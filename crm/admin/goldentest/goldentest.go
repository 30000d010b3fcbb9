// Package goldentest gives the flag -rewrite to tests that keep golden files in a format of their own.
// make golden passes that flag to all tests that link datadriven, as the importers of this package do.
package goldentest

import (
	"flag"

	_ "github.com/cockroachdb/datadriven" // it defines the flag
)

// Rewrite reports whether a test is to write its golden files, instead of comparing with them.
func Rewrite() bool { return flag.Lookup("rewrite").Value.String() == "true" }
