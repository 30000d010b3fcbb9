package store

import "path/filepath"

// keyBoot is the key of the number of this machine's last boot.
var keyBoot = []byte("systole:boot")

// NumberBoot assigns a number to a new boot of this machine, and saves it. It returns the proposed number, raised if necessary
// above that of the previous boot, so that other nodes can order the boots even if the clock was set back. The previous number is
// kept on the local disk, because the CIB is not available until the node has found the DC.
func (s *Store) NumberBoot(number uint64) (uint64, error) {
	last, err := s.readNumber(keyBoot)
	if err == nil {
		number = max(number, last+1)
		err = s.files.stable.SetUint64(keyBoot, number)
	}
	if err != nil {
		return 0, explainFileError(filepath.Join(s.cfg.Dir, logFile), err)
	}
	return number, nil
}
