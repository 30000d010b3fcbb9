// Package stored tests that what any release has stored opens whole in this one.
//
// testdata has an archive for each release, named after its commit. "make stored-data" has made it on a stopped pair:
//
//	a, b         the cluster directories, whose keys protect nothing else
//	templates    what "crm template vip" has saved on a, if the release has that template
//	backup       of "crm cluster backup", with backup.key if the release can encrypt secrets
//	expected     the configuration and the events, as that release has shown them
//
// The history of the client checks and the alerts' ledger are private to their packages, which read them from these archives
// in their own stored_test.go.
package stored
