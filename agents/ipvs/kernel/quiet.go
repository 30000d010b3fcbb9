package kernel

import (
	"io"

	"github.com/sirupsen/logrus"
)

// moby/ipvs writes to logrus, which nothing else in the program uses. All it would say is that modprobe
// has failed, also where IPVS is built in; open has found out by then whether IPVS is there.
func init() { logrus.SetOutput(io.Discard) }
