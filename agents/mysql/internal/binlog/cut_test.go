package binlog

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strings"
	"testing"

	"systole/agents/mysql/internal/gtid"
)

const ownUUID = "3e11fa47-71ca-11e1-9e33-c80aa9429562"

func event(kind, flags byte, body string) []byte {
	head := make([]byte, headerSize)
	head[4], head[17] = kind, flags
	binary.LittleEndian.PutUint32(head[9:], uint32(headerSize+len(body)))
	return append(head, body...)
}

// transaction is one of the server ownUUID that writes a row, or else is the statement.
func transaction(n uint64, statement string) []byte {
	id, _ := hex.DecodeString(strings.ReplaceAll(ownUUID, "-", ""))
	gtid := event(eventGTID, 0, "\x00"+string(binary.LittleEndian.AppendUint64(id, n)))
	if statement != "" {
		return slices.Concat(gtid, event(eventQuery, 0, "shop\x00"+statement+"csum"))
	}
	return slices.Concat(gtid, event(eventQuery, 0, "shop\x00BEGINcsum"), event(19, 0, "t"), event(30, 0, strings.Repeat("r", 5000)), event(16, 0, "xid"))
}

func binlog(flags byte, parts ...[]byte) []byte {
	return slices.Concat([]byte(logMagic), event(eventDescription, flags, "v4"), slices.Concat(parts...))
}

func TestCutPoint(t *testing.T) {
	table, row, own, more := transaction(1, "CREATE TABLE t"), transaction(2, ""), transaction(3, ""), transaction(4, "")
	kept, _ := gtid.ParsePosition(ownUUID + ":1-2")
	end := int64(len(binlog(flagInUse, table, row)))
	for _, c := range []struct {
		name    string
		log     []byte
		cut     int64
		refused bool
	}{
		{"nothing of its own", binlog(flagInUse, table, row), 0, false},
		{"two commits waited", binlog(flagInUse, table, row, own, more), end, false},
		{"the last is torn", binlog(flagInUse, table, row, own, more[:100]), end, false},
		{"zeros follow", binlog(flagInUse, table, row, own, make([]byte, 512)), end, false},
		{"it ended in order", binlog(0, table, row, own), 0, false},
		{"a table was made", binlog(flagInUse, table, row, own, transaction(4, "CREATE TABLE u")), 0, true},
		{"something is to stay behind it", binlog(flagInUse, table, own, row), 0, true},
		{"it is encrypted", append([]byte("\xfdbin"), make([]byte, 512)...), 0, true},
	} {
		if cut, err := cutPoint(bytes.NewReader(c.log), kept); cut != c.cut || (err != nil) != c.refused {
			t.Errorf("%s: cut at %d, %v; want %d", c.name, cut, err, c.cut)
		}
	}
}

func FuzzCutPoint(f *testing.F) {
	f.Add(binlog(flagInUse, transaction(1, ""), transaction(2, "")))
	kept, _ := gtid.ParsePosition(ownUUID + ":1")
	f.Fuzz(func(t *testing.T, log []byte) {
		if cut, err := cutPoint(bytes.NewReader(log), kept); err == nil && cut > 0 {
			if again, err := cutPoint(bytes.NewReader(log[:cut]), kept); again != 0 || err != nil {
				t.Errorf("cut at %d, and then at %d: %v", cut, again, err)
			}
		}
	})
}
