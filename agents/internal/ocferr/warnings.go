package ocferr

import (
	"strings"

	"systole/resources"
)

// Warnings makes a service degraded for all of some errors, so that none hides another. It returns nil if all are nil.
func Warnings(errs ...error) error {
	var reasons []string
	for _, err := range errs {
		if err != nil {
			reasons = append(reasons, err.Error())
		}
	}
	if reasons == nil {
		return nil
	}
	return Errorf(resources.Degraded, "%s", strings.Join(reasons, ". Also, "))
}
