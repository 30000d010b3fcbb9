package process

import "strings"

// Complaint returns the line of standard error that best explains why the program failed.
func (e Exit) Complaint() string {
	if line, found := Gravest(string(e.Stderr)); found {
		return line
	}
	var output []string
	for line := range strings.Lines(string(e.Stderr)) {
		line = strings.TrimSpace(line)
		if line == "" || strings.Contains(line, "warn]") || strings.Contains(line, "notice]") || isApacheWarning(line) {
			continue
		}
		output = append(output, line)
		if !strings.HasSuffix(line, ":") { // after a colon, the message continues on the next line
			break
		}
	}
	switch {
	case output != nil:
		return strings.ToValidUTF8(strings.Join(output, " "), "?")
	case e.Killed:
		return "it did not finish in time"
	}
	return "it printed no message"
}

// isApacheWarning recognizes Apache's warnings without a log level: about DocumentRoot, NameVirtualHost and ServerName.
func isApacheWarning(line string) bool {
	code, _, _ := strings.Cut(line, ":")
	return code == "AH00112" || code == "AH00548" || code == "AH00557" || code == "AH00558"
}

// Gravest returns the first line of the most severe level in a log of nginx, Apache or php-fpm. Later ones are consequences.
func Gravest(log string) (line string, found bool) {
	for _, level := range []string{"emerg]", "alert]", "crit]", "ALERT:", "ERROR:", "error]"} {
		for line := range strings.Lines(log) {
			if strings.Contains(line, level) {
				return strings.ToValidUTF8(strings.TrimSpace(line), "?"), true
			}
		}
	}
	return "", false
}
