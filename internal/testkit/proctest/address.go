//go:build unix

package proctest

import (
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"syscall"
	"testing"
)

// ports holds this process's reservations, until it exits.
var ports struct {
	sync.Mutex
	tried    int
	reserved []net.PacketConn
}

// Address returns a free TCP address on 127.0.0.1, for a server whose address must be known before it starts.
//
// The port stays free while the server is down. It is below the range that the kernel assigns, and a UDP socket
// with the same number reserves it against other test processes.
func Address(t testing.TB) string {
	t.Helper()
	address, err := Reserve()
	must(t, err)
	return address
}

// Reserve is [Address] for a caller without a test.
func Reserve() (string, error) {
	const first, count = 26000, 6000
	ports.Lock()
	defer ports.Unlock()
	for ports.tried < count {
		ports.tried++
		port := first + (os.Getpid()*97+ports.tried)%count
		address := fmt.Sprint("127.0.0.1:", port)
		reservation, err := net.ListenPacket("udp", address)
		if err != nil {
			continue
		}
		ports.reserved = append(ports.reserved, reservation)
		if canBind(port) {
			return address, nil
		}
	}
	return "", errors.New("no port is free")
}

// canBind tries a TCP port. It keeps other tests from forking meanwhile, because a child would hold the port
// until it executes its program.
func canBind(port int) bool {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		return false
	}
	defer syscall.Close(fd)
	return syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}, Port: port}) == nil
}

// Listening returns a condition for [Eventually] and [Process.Await]: address accepts connections.
func Listening(address string) func() error {
	return func() error {
		c, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		return c.Close()
	}
}
