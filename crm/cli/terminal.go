package cli

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// ReadLine reads a line from a terminal. Unlike a plain read, it returns when ctx is done. Ctrl-D gives [io.EOF].
func ReadLine(ctx context.Context, terminal *os.File) ([]byte, error) {
	const pollMillis, longestLine = 50, 4096 // the second is the kernel's limit (termios(3))
	for ctx.Err() == nil {
		ready, err := unix.Poll([]unix.PollFd{{Fd: int32(terminal.Fd()), Events: unix.POLLIN}}, pollMillis)
		if err != nil && !errors.Is(err, unix.EINTR) {
			return nil, err
		}
		if ready > 0 {
			line := make([]byte, longestLine)
			n, err := terminal.Read(line)
			if err == nil && !bytes.HasSuffix(line[:n], []byte("\n")) {
				err = io.EOF
			}
			return bytes.TrimRight(line[:n], "\r\n"), err
		}
	}
	return nil, context.Cause(ctx)
}

// ReadPassword is [ReadLine] with echo turned off.
func ReadPassword(ctx context.Context, terminal *os.File) ([]byte, error) {
	fd := int(terminal.Fd())
	original, err := unix.IoctlGetTermios(fd, unix.TCGETS)
	if err != nil {
		return nil, err
	}
	noEcho := *original
	noEcho.Lflag = noEcho.Lflag&^unix.ECHO | unix.ICANON | unix.ISIG
	noEcho.Iflag |= unix.ICRNL
	if err := unix.IoctlSetTermios(fd, unix.TCSETS, &noEcho); err != nil {
		return nil, err
	}
	defer unix.IoctlSetTermios(fd, unix.TCSETS, original)
	return ReadLine(ctx, terminal)
}
