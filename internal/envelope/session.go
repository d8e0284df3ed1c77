//go:build linux || darwin || freebsd

package envelope

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"graven/internal/envelope/wire"
)

// session is one run of a guest: a worker process, or a connection to an appliance.
type session interface {
	// send passes on a batch. It fails only if that takes too long; receive reports any other failure.
	send(batch []byte, timeout time.Duration) error
	// receive returns the next reply.
	receive() (uint32, wire.Message, error)
	// interrupt ends a send or a receive that is under way.
	interrupt()
	// kill ends the session, so that another can start.
	kill()
}

func writeWithin(w io.Writer, setDeadline func(time.Time) error, p []byte, timeout time.Duration) error {
	err := setDeadline(time.Now().Add(timeout))
	if err == nil {
		_, err = w.Write(p)
	}
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return hung(timeout)
	}
	return nil // after any other error the session has ended, and receive says why
}

// readReply returns the next frame. A failure with the id 0 is an error. ended explains the end of the stream.
func readReply(replies io.Reader, ended func(error) error) (uint32, wire.Message, error) {
	id, m, err := wire.Read(replies)
	switch failure, failed := m.(*wire.Failure); {
	case failed && id == 0:
		return 0, nil, failure
	case err == nil:
		return id, m, nil
	case errors.Is(err, os.ErrDeadlineExceeded):
		return 0, nil, err
	case errors.Is(err, wire.ErrMalformed), errors.Is(err, wire.ErrVersion):
		return 0, nil, fmt.Errorf("the guest broke the protocol: %w", err)
	}
	return 0, nil, ended(err)
}

func hung(timeout time.Duration) error {
	return fmt.Errorf("the guest did not answer within %v", timeout)
}
