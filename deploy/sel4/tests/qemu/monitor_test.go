//go:build sel4

package qemu

import (
	"encoding/json"
	"fmt"
	"net"
	"testing"
	"time"

	"graven/internal/testkit/proctest"
)

// dial connects to one of QEMU's sockets. QEMU serves one client at a time, so close the connection after use.
func (m *machine) dial(t *testing.T, socket string) (conn *net.UnixConn) {
	t.Helper()
	m.qemu.Await(t, func() (err error) {
		conn, err = net.DialUnix("unix", nil, &net.UnixAddr{Name: m.path(socket)})
		return err
	})
	t.Cleanup(func() { _ = conn.Close() }) // it may be closed already
	must(t, conn.SetDeadline(time.Now().Add(proctest.Limit)))
	return conn
}

// query runs a command of the QEMU Machine Protocol, and decodes its result.
func (m *machine) query(t *testing.T, command string, result any) {
	t.Helper()
	conn := m.dial(t, "monitor.sock")
	defer conn.Close()
	_, err := fmt.Fprintf(conn, `{"execute": "qmp_capabilities"} {"execute": %q, "id": "query"}`, command)
	must(t, err)
	for replies := json.NewDecoder(conn); ; {
		var reply struct {
			ID            string
			Return, Error json.RawMessage
		}
		must(t, replies.Decode(&reply))
		if reply.Error != nil {
			t.Fatalf("%s: %s", command, reply.Error)
		}
		if reply.ID == "query" {
			must(t, json.Unmarshal(reply.Return, result))
			return
		}
	}
}

// flushes returns how many flushes the disks "store" and "keys" have completed in this boot.
func (m *machine) flushes(t *testing.T) map[string]int {
	t.Helper()
	var disks []struct {
		Device string
		Stats  struct {
			Flushes int `json:"flush_operations"`
		}
	}
	m.query(t, "query-blockstats", &disks)
	counts := map[string]int{}
	for _, disk := range disks {
		counts[disk.Device] = disk.Stats.Flushes
	}
	return counts
}

func (m *machine) awaitFlushes(t *testing.T, disk string, count int) {
	t.Helper()
	m.qemu.Await(t, func() error {
		if n := m.flushes(t)[disk]; n < count {
			return fmt.Errorf("the disk %s was flushed %d times, expected %d", disk, n, count)
		}
		return nil
	})
}
