package dialect

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
)

// Version is major, minor and patch.
type Version [3]int

func (v Version) String() string { return fmt.Sprintf("%d.%d.%d", v[0], v[1], v[2]) }

var versionText = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`\bVer (\d{1,4})\.(\d{1,4})\.(\d{1,4})(.*)`) })

// ParseVersion reads what a server program prints for --version.
func ParseVersion(text string) (d Dialect, v Version, err error) {
	m := versionText().FindStringSubmatch(text)
	if m == nil {
		return d, v, fmt.Errorf("%.100q is not a MariaDB or MySQL version", text)
	}
	for i := range v {
		v[i], _ = strconv.Atoi(m[i+1]) // digits
	}
	if !strings.Contains(m[4], "MariaDB") {
		d = MySQL
	}
	return d, v, nil
}
