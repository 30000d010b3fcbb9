// Package crmshpcs tests that Debian's unmodified crmsh and pcs can administer a Systole cluster of three nodes in
// namespaces. Our programs replace those of Pacemaker there.
package crmshpcs
