package kernel

import (
	"io"

	"github.com/sirupsen/logrus"
)

// init silences logrus, which only moby/ipvs uses. It would log that modprobe has failed, even if IPVS is built in.
func init() { logrus.SetOutput(io.Discard) }
