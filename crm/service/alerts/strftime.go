package alerts

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// layouts maps the conversions of date(1) to layouts of package time, where one exists.
var layouts = map[byte]string{
	'a': "Mon", 'A': "Monday", 'b': "Jan", 'h': "Jan", 'B': "January", 'c': "Mon Jan _2 15:04:05 2006", 'd': "02", 'D': "01/02/06",
	'e': "_2", 'F': "2006-01-02", 'H': "15", 'I': "03", 'm': "01", 'M': "04", 'p': "PM", 'r': "03:04:05 PM", 'R': "15:04", 'S': "05",
	'T': "15:04:05", 'x': "01/02/06", 'X': "15:04:05", 'y': "06", 'Y': "2006", 'z': "-0700", 'Z': "MST",
}

// strftime formats a time as date(1) does in the C locale. %6N and %06N are the first six digits of the nanoseconds. Unknown
// conversions are copied unchanged.
func strftime(format string, t time.Time) string {
	var b strings.Builder
	for i := 0; i < len(format); i++ {
		if format[i] != '%' {
			b.WriteByte(format[i])
			continue
		}
		end := i + 1
		for end < len(format) && format[end] >= '0' && format[end] <= '9' {
			end++
		}
		if end == len(format) {
			b.WriteString(format[i:])
			break
		}
		width, _ := strconv.Atoi(format[i+1 : end])
		if text, ok := conversion(format[end], width, t); ok {
			b.WriteString(text)
		} else {
			b.WriteString(format[i : end+1])
		}
		i = end
	}
	return b.String()
}

// conversion formats the conversion %c of date(1), or returns false if it is unknown.
func conversion(c byte, width int, t time.Time) (string, bool) {
	if layout, ok := layouts[c]; ok {
		return t.Format(layout), true
	}
	year, week := t.ISOWeek()
	switch c {
	case '%':
		return "%", true
	case 'n':
		return "\n", true
	case 't':
		return "\t", true
	case 'N':
		digits := fmt.Sprintf("%09d", t.Nanosecond())
		if width > 0 && width < len(digits) {
			digits = digits[:width]
		}
		return digits, true
	case 's':
		return strconv.FormatInt(t.Unix(), 10), true
	case 'j':
		return fmt.Sprintf("%03d", t.YearDay()), true
	case 'u':
		return strconv.Itoa((int(t.Weekday())+6)%7 + 1), true
	case 'w':
		return strconv.Itoa(int(t.Weekday())), true
	case 'G':
		return strconv.Itoa(year), true
	case 'V':
		return fmt.Sprintf("%02d", week), true
	}
	return "", false
}
