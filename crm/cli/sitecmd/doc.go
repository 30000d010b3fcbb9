// Package sitecmd has the commands of `crm site` that look after the web site of lamp-pair. It reads their options and
// asks their questions; crm/cli/site does the work.
package sitecmd
