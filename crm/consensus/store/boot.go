package store

import "path/filepath"

// keyBoot is the key of the number of this machine's last boot.
var keyBoot = []byte("systole:boot")

// NumberBoot returns the number of a new boot of this machine and keeps it: the given number, or a higher one if an earlier
// boot had that. The other nodes must be able to distinguish a later boot from an earlier one, also if the clock was set back.
// The CIB cannot serve for that, because a node reads its log only when it has found the DC.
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
