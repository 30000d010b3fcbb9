package inspect

import "os"

// Installer is the program that installs a machine's packages. It is "" if that is not known.
type Installer string

const apt Installer = "apt"

// LocalInstaller detects the package manager of this machine.
func LocalInstaller() Installer {
	for _, name := range []Installer{apt, "dnf", "zypper"} {
		if _, err := os.Stat("/usr/bin/" + string(name)); err == nil {
			return name
		}
	}
	return ""
}

// Advice returns the instruction to install some packages, which are named as in Debian.
func (i Installer) Advice(packages string) string {
	switch i {
	case apt:
		return "run apt install " + packages
	case "":
		return "install what Debian calls " + packages
	}
	return "use " + string(i) + " to install what Debian calls " + packages
}
