//go:build linux

package tenants

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// Setting is a kind of file that the operator can give to each tenant. Its value is the name of the flag.
type Setting string

// The settings. [Supervisor.Settings] has a directory for each one that is used.
const (
	Passphrase     Setting = "passphrase-file"
	MasterKey      Setting = "master-key-file"
	Signer         Setting = "signer-socket"
	TSACredentials Setting = "tsa-credentials"
	AnchorToken    Setting = "anchor-token-file"
	Ticket         Setting = "cluster"
	RecoveryKey    Setting = "recovery-key"
	Edges          Setting = "edges"
)

// shareable reports whether several tenants may have the same file. An account at an outside service
// gives no access to another tenant's data or signatures, and a recovery key is public.
func (s Setting) shareable() bool { return s == TSACredentials || s == AnchorToken || s == RecoveryKey }

// Peers is what a supervisor needs to know of a ticket.
type Peers struct {
	Listen    string   // where this node listens for the others
	Addresses []string // of the nodes that the ticket names
}

// entry returns the path of a tenant's entry for a setting, or "" if it has none. A dangling link
// counts, so that a secret that is missing for now is not taken for one that is not wanted.
func (s *Supervisor) entry(tenant string, setting Setting) (string, error) {
	dir := s.Settings[setting]
	if dir == "" {
		return "", nil
	}
	if _, err := os.Stat(dir); err != nil {
		return "", fmt.Errorf("--%s: %w", setting, err)
	}
	name := filepath.Join(dir, tenant)
	if _, err := os.Lstat(name); errors.Is(err, fs.ErrNotExist) {
		return "", nil
	} else if err != nil {
		return "", fmt.Errorf("--%s: %w", setting, err)
	}
	return name, nil
}

// entries returns all entries of a tenant.
func (s *Supervisor) entries(tenant string) (map[Setting]string, error) {
	found := map[Setting]string{}
	for setting := range s.Settings {
		name, err := s.entry(tenant, setting)
		if err == nil && name != "" && !setting.shareable() {
			err = refuseShared(setting, name)
		}
		if err != nil {
			return nil, err
		}
		if name != "" {
			found[setting] = name
		}
	}
	return found, nil
}

// hasTicket reports whether a tenant is replicated. Its folder may then be empty.
func (s *Supervisor) hasTicket(tenant string) bool {
	name, _ := s.entry(tenant, Ticket) // empty after an error
	return name != ""
}

// reportUnusedTickets warns once of each ticket whose tenant has no folder. The folder is not created,
// because it may have been moved out for maintenance.
func (s *Supervisor) reportUnusedTickets(tenants map[string]bool) {
	if s.Settings[Ticket] == "" {
		return
	}
	tickets, _ := os.ReadDir(s.Settings[Ticket]) // a worker's start reports an error
	for _, e := range tickets {
		if name := e.Name(); Name.MatchString(name) && !tenants[name] && !s.unused[name] {
			s.unused[name] = true
			s.Logger.Warn("a ticket has no tenant: create an empty folder to start a new node", "ticket", name, "folder", filepath.Join(s.Folder, name))
		}
	}
}

// refuseShared returns an error if another tenant's entry leads to the same file.
func refuseShared(setting Setting, name string) error {
	own, err := os.Stat(name)
	if err != nil {
		return nil // whoever opens it reports that
	}
	dir := filepath.Dir(name)
	others, err := os.ReadDir(dir)
	for _, e := range others {
		if e.Name() == filepath.Base(name) || !Name.MatchString(e.Name()) {
			continue
		}
		if other, err := os.Stat(filepath.Join(dir, e.Name())); err == nil && os.SameFile(own, other) {
			return fmt.Errorf("--%s: %s and %s are the same file; each tenant needs its own", setting, name, filepath.Join(dir, e.Name()))
		}
	}
	return err
}

// versions identifies the files behind a tenant's entries, to notice when one appears or is replaced.
func (s *Supervisor) versions(tenant string) map[Setting]string {
	found := map[Setting]string{}
	for setting, dir := range s.Settings {
		name := filepath.Join(dir, tenant)
		if setting == Signer { // a new socket needs no new worker
			if _, err := os.Lstat(name); err == nil {
				found[setting] = "present"
			}
			continue
		}
		info, err := os.Stat(name)
		if err != nil {
			continue
		}
		st := info.Sys().(*syscall.Stat_t)
		if found[setting] = fmt.Sprint(st.Dev, st.Ino); !info.IsDir() && setting != Edges { // a worker rereads its ticket's files and its edges by itself
			found[setting] += fmt.Sprint(" ", info.ModTime().UnixNano())
		}
	}
	return found
}

// reload restarts a worker that was started before one of its entries appeared or was replaced.
func (s *Supervisor) reload(tenant string, w *child) {
	known := w.versions.Load()
	if known == nil {
		return
	}
	for setting, version := range s.versions(tenant) {
		if (*known)[setting] != version && w.versions.CompareAndSwap(known, nil) {
			s.Logger.Info("a tenant's setting has changed; restarting its worker", "tenant", tenant, "setting", string(setting))
			w.restart()
		}
	}
}

// connect makes a connection that a worker has asked for, if the operator allows it.
func (s *Supervisor) connect(ctx context.Context, tenant, network, address string) (net.Conn, error) {
	switch network {
	case "tcp":
		if !s.allows(tenant, address) {
			return nil, fmt.Errorf("tenant %s may not connect to %s; to allow it, start the server with --allow-connect %[1]s=%[2]s, or add that line to its --allow-connect-file", tenant, address)
		}
	case "unix": // always the tenant's own signer, whatever path the worker names
		var err error
		if address, err = s.entry(tenant, Signer); err != nil {
			return nil, err
		}
		if address == "" {
			return nil, fmt.Errorf("tenant %s has no socket in the directory of --%s", tenant, Signer)
		}
		if err := refuseShared(Signer, address); err != nil {
			return nil, err
		}
	default:
		return nil, fmt.Errorf("a tenant's worker cannot connect over %.20q", network)
	}
	return new(net.Dialer).DialContext(ctx, network, address)
}

// allows reports whether the operator's rules or the tenant's ticket name an address. What the worker
// says about the members of its cluster does not count.
func (s *Supervisor) allows(tenant, address string) bool {
	if s.Destinations != nil && slices.ContainsFunc(s.Destinations(), func(d Destination) bool { return d.Allows(tenant, address) }) {
		return true
	}
	ticket, _ := s.entry(tenant, Ticket) // empty after an error
	if ticket == "" {
		return false
	}
	peers, err := s.ReadTicket(ticket)
	return err == nil && slices.Contains(peers.Addresses, address)
}

// listenForPeers opens the port of a replicated tenant. A worker cannot set socket options, so they
// are set on the listener, from which connections inherit them.
func (s *Supervisor) listenForPeers(ticket string) (*os.File, error) {
	peers, err := s.ReadTicket(ticket)
	if err != nil {
		return nil, err
	}
	config := net.ListenConfig{Control: func(_, _ string, c syscall.RawConn) error {
		var set error
		err := c.Control(func(fd uintptr) {
			set = errors.Join(unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NODELAY, 1), unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1))
		})
		return errors.Join(err, set)
	}}
	config.SetMultipathTCP(false)
	l, err := config.Listen(context.Background(), "tcp", peers.Listen)
	if err != nil {
		return nil, fmt.Errorf("cannot listen for the other nodes of %s; each replicated tenant needs its own port, and --cluster-listen HOST:0 sets the local address: %w", ticket, err)
	}
	defer l.Close()
	return l.(*net.TCPListener).File()
}
