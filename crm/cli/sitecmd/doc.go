// Package sitecmd has the "crm site" commands that import, back up and restore the web site of the template lamp-pair,
// and give it HTTPS. It parses their options and asks for confirmation; crm/setup/site does the work.
package sitecmd
