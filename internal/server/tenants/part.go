//go:build linux

package tenants

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"sync"
	"time"

	"graven/internal/engine/base"
	"graven/internal/local"
	"graven/internal/storage/fsx/osfs"
	"graven/internal/storage/keeper"
	"graven/internal/util/confine"
)

// Role is what a process is for.
type Role string

const (
	Keeper Role = "keeper"  // changes names in the stores
	Gate   Role = "gateway" // answers clients
	Worker Role = "worker"  // has the store of a tenant
)

// Part is what a process has been started for by a [Supervisor].
type Part struct {
	Role      Role
	Heartbeat time.Duration // how often it shows the supervisor that it does not hang

	// Of a gateway, see there:
	Sockets string
	Digest  []byte
	HasS3   bool // the last of its sockets is for S3

	ClientSecret string // of a gateway; see [Supervisor.ClientSecret]

	Token string // of a gateway for SQL, and of a worker: see [TokenOf]

	// Of a worker:
	Tenant, Folder string // the tenant, and its store
	Temp           string // a folder for temporary files
	Foreign        string // a folder that is none of its business
	Shared         bool   // its user has other processes or folders too
	URL            string // as clients reach this tenant
	Memory         int64  // its share of [Supervisor.Memory]
	// Settings has the path of each entry that the operator has given this tenant.
	Settings map[Setting]string
	// Contents has what the supervisor has fetched for a setting, which the worker uses instead of a file.
	Contents map[Setting][]byte

	// Unopened is set by a worker before [Part.Confine], to the vaults that it could not open.
	Unopened []string `json:"-"`

	Peers  net.Listener  `json:"-"` // where a replicated tenant's worker meets the other nodes
	Listen net.Listener  `json:"-"` // where it answers; a keeper has none
	SQL    net.Listener  `json:"-"` // and where it does for PostgreSQL's protocol; nil: nowhere
	S3     net.Listener  `json:"-"` // where a gateway answers S3 requests; nil: nowhere
	Names  *keeper.Names `json:"-"` // who changes names for a worker
	up     line

	control *controller
	entered *Level // what [Part.Enter] found lacking; nil before it
}

// Begun returns what the supervisor has started this process for.
func Begun() (*Part, error) {
	conn, err := connection(os.NewFile(lineFile, "line"))
	if err != nil {
		return nil, fmt.Errorf("this mode is only for processes started by graven serve --tenants: %w", err)
	}
	p := &Part{up: line{conn}}
	files, err := p.up.receive(p)
	if err != nil {
		return nil, err
	}
	if p.isJudge() {
		return p, nil
	}
	if conn, err = connection(os.NewFile(controlFile, "control line")); err != nil {
		return nil, err
	}
	p.control = newController(line{conn}, p.Heartbeat)
	if p.Role != Worker {
		return p, p.listen(files)
	}
	names, err := connection(files[0])
	if err != nil {
		return nil, err
	}
	p.Names = keeper.Ask(names)
	if p.Names.Folder = p.Folder; len(files) > 1 {
		defer files[1].Close()
		p.Peers, err = net.FileListener(files[1])
	}
	return p, err
}

// Host returns the host for a worker's store, which changes files through the keeper. Call it before
// [Part.Enter], because it reads facts about the machine. Close it if nothing was opened with it.
func (p *Part) Host() (base.Host, error) {
	if _, err := os.Stat(p.Folder); err != nil { // local.Host would create it
		return base.Host{}, err
	}
	h, err := local.Host(p.Folder)
	if err != nil {
		return h, err
	}
	_ = h.Close() // nothing was opened with its disk
	disk, err := osfs.OpenThrough(p.Folder, p.Names)
	if err != nil {
		return base.Host{}, err
	}
	h.Disk, h.Close = disk, disk.Close
	return h, nil
}

// listen takes the sockets that the supervisor has made.
func (p *Part) listen(files []*os.File) (err error) {
	listeners := []*net.Listener{&p.Listen, &p.SQL}
	if p.HasS3 {
		listeners = append(listeners[:len(files)-1], &p.S3)
	}
	for i, l := range listeners {
		if i < len(files) && err == nil {
			*l, err = net.FileListener(files[i])
			_ = files[i].Close() // the listener has its own
		}
	}
	return err
}

// Ready tells the supervisor that a worker can answer, and how well it is kept apart. From then on it listens.
func (p *Part) Ready(l Level) error {
	if err := p.up.send(l); err != nil {
		return err
	}
	sockets, err := p.up.receive(new(any))
	return errors.Join(err, p.listen(sockets))
}

// Read lets a gateway open the sockets of workers, and files that it names, for reading, and no others.
func (p *Part) Read(names ...string) error { return confine.Read(append(names, p.Sockets)...) }

// Reach finds out whether a gateway can get to the workers: its user may be another one than the supervisor's, whose folder for
// temporary files it must be able to pass through.
func (p *Part) Reach() error {
	if _, err := os.ReadDir(p.Sockets); err != nil {
		return fmt.Errorf("the gateway, as user %d, cannot reach the workers' sockets; set TMPDIR to a folder that every user can enter: %w", os.Geteuid(), err)
	}
	return nil
}

// Enter confines a worker for good. Afterwards it can read only its store, its ticket, its edges and its token
// for anchors, so it must have read its other settings before.
func (p *Part) Enter() error {
	if p.entered != nil {
		return nil
	}
	strangers, err := confine.Inherited(0, 1, 2)
	if err != nil {
		return err
	}
	read := []string{p.Folder}
	for _, setting := range []Setting{Ticket, AnchorToken, Edges} {
		if name := p.Settings[setting]; name != "" {
			read = append(read, name)
		}
	}
	done, err := confine.Enter(confine.Limits{Read: read, Write: []string{p.Temp}})
	if err != nil {
		return err
	}
	p.entered = &Level{Lacks: done.Missing}
	for _, file := range strangers {
		p.entered.Lacks = append(p.entered.Lacks, "isolation from the inherited open file "+file)
	}
	return nil
}

// Confine calls [Part.Enter] unless that was done, puts the keeper's stricter rules in force, and finds out by trying how well
// the worker is isolated. Its store is open, and vaults are those in it.
func (p *Part) Confine(vaults []string) (Level, error) {
	if err := p.Enter(); err != nil {
		return Level{}, err
	}
	immutable, err := p.Names.Serving(p.Unopened...)
	if err != nil {
		return Level{}, err
	}
	l := *p.entered
	if p.Shared {
		l.Lacks = append(l.Lacks, "a user of its own")
	}
	target := filepath.Join(p.Folder, "lock")
	if len(vaults) > 0 {
		target = filepath.Join(p.Folder, "vaults", vaults[0], "log", "log-0000000000000000.jsonl")
	}
	possible, err := confine.Probe(target, p.Foreign, p.Temp)
	if err != nil {
		return Level{}, err
	}
	for _, what := range possible {
		l.Lacks = append(l.Lacks, "protection from an attempt to "+what)
	}
	switch {
	case len(possible) > 0:
	case immutable:
		l.Number = 2
	default:
		l.Number = 1
		l.Lacks = append(l.Lacks, "immutable files (the keeper has no CAP_LINUX_IMMUTABLE, or the file system has none)")
	}
	return l, nil
}

// Keep is the work of a keeper, until ctx ends.
func (p *Part) Keep(ctx context.Context, report func(error)) error {
	if p.isJudge() {
		return p.judge(ctx)
	}
	defer context.AfterFunc(ctx, func() { _ = p.up.conn.Close() })()
	for {
		var of Part
		files, err := p.up.receive(&of)
		if errors.Is(err, io.EOF) || ctx.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
		conn, err := connection(files[0])
		if err != nil {
			return err
		}
		go func() {
			runtime.LockOSThread() // for good: the thread is the tenant's
			o := keeper.Options{Node: of.Settings[Ticket] != "", PermitKey: of.Contents[permitKey], Judge: judgeOf(of.Folder, report)}
			if err := keeper.ServeWith(conn, of.Folder, o); err != nil {
				report(fmt.Errorf("keeper of %s: %w", of.Folder, err))
			}
		}()
	}
}

// OnDrain calls drain in a worker when the server begins to stop. The worker must go on answering the requests that the
// gateway has accepted, and end those that would last for ever. Call stop before the worker ends.
func (p *Part) OnDrain(drain func()) (stop func()) {
	told := make(chan os.Signal, 1)
	signal.Notify(told, drainSignal)
	var waiting sync.WaitGroup
	waiting.Go(func() {
		for range told {
			drain()
		}
	})
	return func() {
		signal.Stop(told)
		close(told)
		waiting.Wait()
	}
}
