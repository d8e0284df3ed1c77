//go:build linux

package tenants

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"graven/internal/util/timex"
)

// Supervisor starts the processes of a server, and starts again those that end. It opens no
// tenant's data.
type Supervisor struct {
	Folder string   // holds a folder of each tenant; what is no store is passed over
	Args   []string // with which a process is started that calls [Begun]; its name comes behind them, for lists of processes
	Token  string   // the server's own
	URL    string   // as clients reach it
	Listen *os.File // where the gateway listens
	SQL    *os.File // and where it does for PostgreSQL's protocol; nil: nowhere
	S3     *os.File // and where it does for S3; nil: nowhere
	Logger *slog.Logger
	// Changed hears how a tenant's worker is, each time that it begins. Several goroutines call it.
	Changed func(tenant string, l Level)
	// Started is called once, when the gateway has called [Part.ReportServing] and the worker of each tenant without a
	// ticket serves or has failed. If the gateway exits first, Started gets that error. It may be nil.
	Started func(failure error)
	// Reloaded gets what the gateway passes to [Part.ReportReload]. It may be nil.
	Reloaded func(failure error)

	// Settings has a directory for each setting that is used. The entry NAME in it belongs to tenant NAME.
	Settings map[Setting]string
	// ReadTicket reads an entry of the setting [Ticket], and is required with it. Several goroutines call it.
	ReadTicket func(dir string) (Peers, error)
	// Destinations returns where workers may connect now; nil: nowhere. Several goroutines call it.
	Destinations func() []Destination
	// Timeout is how long a process that is not busy may send no heartbeat before it is replaced; 0: [DefaultTimeout].
	Timeout time.Duration
	// Memory is the budget of all workers together, in bytes. A worker that starts gets an equal share, by the number of
	// tenants at that time, in [Part.Memory].
	Memory int64
	// ClientSecret is for the console's sign-in at an OpenID Connect provider. Only the gateway gets it.
	ClientSecret string
	// Env is the environment of the processes; nil: that of this one.
	Env []string
	// Provide is called before each start of a worker, with the paths of the tenant's entries. After an error, the start is
	// tried again later. Several goroutines call it. It may be nil.
	Provide func(ctx context.Context, tenant string, entries map[Setting]string) (Provision, error)

	run  string // folder of this run, for sockets and temporary files
	gate owner  // the gateway's user

	misnamed map[string]bool // stores whose folder is called as no tenant can be; that was said
	unused   map[string]bool // tickets without a tenant's folder, which were reported

	gateway atomic.Pointer[child] // nil until it is started

	tenants atomic.Int64 // how many there were at the last look

	ending sync.WaitGroup // workers that are shutting down

	mu      sync.Mutex
	keeper  line              // guarded by mu
	workers map[string]*child // guarded by mu
}

// owner is a user and his group.
type owner struct{ uid, gid uint32 }

// nobody is the user of the gateway where the folder of the tenants is root's.
var nobody = owner{65534, 65534}

// ownerOf is who a folder belongs to.
func ownerOf(folder string) (owner, error) {
	info, err := os.Stat(folder)
	if err != nil {
		return owner{}, err
	}
	st := info.Sys().(*syscall.Stat_t)
	return owner{st.Uid, st.Gid}, nil
}

// drainSignal tells a worker that the gateway is stopping; see [Part.OnDrain].
const drainSignal = syscall.SIGUSR1

// drainWorkers lets the workers end their streams, for which the gateway would otherwise wait.
func (s *Supervisor) drainWorkers() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, w := range s.workers {
		w.signal(drainSignal)
	}
}

// HangUpGateway sends SIGHUP to the gateway, which holds the TLS certificates. It may be called while [Supervisor.Serve] runs.
func (s *Supervisor) HangUpGateway() {
	if gateway := s.gateway.Load(); gateway != nil {
		gateway.signal(syscall.SIGHUP)
	}
}

// look is how often the supervisor looks for tenants that came or went.
const look = 2 * time.Second

// Serve runs the processes until ctx ends, and then ends them: first the gateway, which waits for
// requests that are under way, then the workers, and at last the keeper.
func (s *Supervisor) Serve(ctx context.Context) (err error) {
	if err := s.prepare(); err != nil {
		return errors.Join(err, os.RemoveAll(s.run))
	}
	defer func() { err = errors.Join(err, os.RemoveAll(s.run)) }()
	var first sync.Once
	ready := make(chan struct{})
	keeper := s.child("keeper", owner{}, func(_ *child, l line) error {
		if err := l.send(Part{Role: Keeper, Heartbeat: s.timeout() / beats}); err != nil {
			return err
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.keeper = l
		for _, w := range s.workers { // they have lost the one before
			w.signal(syscall.SIGTERM)
		}
		first.Do(func() { close(ready) })
		return nil
	})
	defer keeper.end()
	defer func() { err = errors.Join(err, s.endWorkers()) }()
	select {
	case <-ready:
	case <-ctx.Done():
		return nil
	}
	if err := s.find(); err != nil {
		return err
	}
	if len(s.workers) == 0 { // which only this goroutine changes
		s.Logger.Warn("there are no tenants yet: create one with graven --store FOLDER/NAME init", "folder", s.Folder)
	}
	digest := sha256.Sum256([]byte(s.Token))
	var reports sync.WaitGroup
	defer reports.Wait()
	gateway := s.child("gateway", s.gate, func(c *child, l line) error {
		reports.Go(func() { s.hearGateway(c, l) })
		return l.send(Part{Role: Gate, Heartbeat: s.timeout() / beats, Sockets: s.in("sockets"), Digest: digest[:], Token: TokenOf(s.Token, ""), HasS3: s.S3 != nil, ClientSecret: s.ClientSecret}, given(s.Listen, s.SQL, s.S3)...)
	})
	s.gateway.Store(gateway)
	defer gateway.end()
	defer s.drainWorkers()
	if s.Started != nil {
		workers := s.standaloneWorkers()
		reports.Go(func() { s.reportStart(ctx, gateway, workers) })
	}
	for {
		if timex.Sleep(ctx, look) != nil {
			return nil
		}
		if err := s.find(); err != nil {
			s.Logger.Error("the tenants cannot be listed", "err", err)
		}
	}
}

func (s *Supervisor) child(name string, user owner, greet func(*child, line) error) *child {
	c := &child{name: name, user: user, args: s.Args, env: s.Env, logger: s.Logger, timeout: s.timeout()}
	c.greet = func(l line) error { return greet(c, l) }
	c.launch()
	return c
}

func (s *Supervisor) timeout() time.Duration { return cmp.Or(s.Timeout, DefaultTimeout) }

// in is a name in the folder of this run.
func (s *Supervisor) in(names ...string) string {
	return filepath.Join(append([]string{s.run}, names...)...)
}

// prepare makes the folder of this run.
func (s *Supervisor) prepare() (err error) {
	s.workers, s.misnamed, s.unused = map[string]*child{}, map[string]bool{}, map[string]bool{}
	if err := hideInherited(); err != nil {
		return err
	}
	if s.gate, err = ownerOf(s.Folder); err != nil {
		return err
	}
	if s.gate.uid == 0 {
		s.gate = nobody
	}
	if s.run, err = os.MkdirTemp("", "graven-"); err != nil {
		return fmt.Errorf("cannot create temporary files in %s; set TMPDIR to a writable directory: %w", os.TempDir(), err)
	}
	// Each may pass through to what is his, whatever the umask says.
	return errors.Join(s.makeFolder(s.in("sockets"), s.gate), os.Mkdir(s.in("tmp"), 0o711), os.Chmod(s.in("tmp"), 0o711), os.Chmod(s.run, 0o711))
}

// makeFolder makes a folder that is for one user alone.
func (s *Supervisor) makeFolder(name string, user owner) error {
	if err := os.Mkdir(name, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return s.give(name, user)
}

// shut makes a tenant's folder one for its user alone, if this process is root: the gateway and
// other tenants have users of their own.
func (s *Supervisor) shut(tenant string) error {
	if os.Geteuid() != 0 {
		return nil
	}
	all, err := os.OpenRoot(s.Folder) // through which no link leads out
	if err != nil {
		return err
	}
	defer all.Close()
	return all.Chmod(tenant, 0o700)
}

func (s *Supervisor) give(name string, user owner) error {
	if os.Geteuid() != 0 {
		return nil
	}
	return os.Lchown(name, int(user.uid), int(user.gid))
}

// find starts a worker for each new tenant, and ends those whose folder has gone.
func (s *Supervisor) find() error {
	entries, err := os.ReadDir(s.Folder)
	if err != nil {
		return err
	}
	there := map[string]bool{}
	for _, e := range entries {
		name := e.Name()
		switch {
		case !e.IsDir() || !isStore(filepath.Join(s.Folder, name)) && !s.hasTicket(name):
		case Name.MatchString(name):
			there[name] = true
		case !s.misnamed[name]:
			s.misnamed[name] = true
			s.Logger.Warn("a store is not served: a tenant's name must be 1 to 40 characters from a-z, 0-9, '.', '_' and '-', and begin with a letter or digit", "folder", name)
		}
	}
	s.reportUnusedTickets(there)
	s.tenants.Store(int64(len(there)))
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, w := range s.workers {
		why := "a tenant's folder was removed; stopping its worker"
		if user, err := ownerOf(filepath.Join(s.Folder, name)); err == nil && user != w.user {
			why = "a tenant's folder has a new owner; replacing its worker"
			delete(there, name) // until the next look
		}
		if !there[name] {
			delete(s.workers, name)
			s.Logger.Info(why, "tenant", name)
			_ = errors.Join(os.Remove(s.in("sockets", name)), os.Remove(s.in("sockets", name+forSQL))) // the second may not be there
			s.ending.Go(w.end)
		}
	}
	for name := range there {
		if w := s.workers[name]; w != nil {
			s.reload(name, w)
			continue
		}
		w, err := s.work(name)
		if err != nil {
			s.Logger.Error("cannot start a tenant's worker", "tenant", name, "err", err)
			continue
		}
		s.workers[name] = w
	}
	return nil
}

func isStore(folder string) bool {
	info, err := os.Stat(filepath.Join(folder, "vaults"))
	return err == nil && info.IsDir()
}

// work starts the worker of a tenant. The caller holds mu.
func (s *Supervisor) work(name string) (*child, error) {
	folder := filepath.Join(s.Folder, name)
	user, err := ownerOf(folder)
	if err != nil {
		return nil, err
	}
	if err := errors.Join(s.shut(name), s.makeFolder(s.in("tmp", name), user)); err != nil {
		return nil, err
	}
	sockets, err := s.listen(name) // clients may wait for the first worker
	if err != nil {
		return nil, err
	}
	w := &child{name: "worker " + name, user: user, args: s.Args, env: s.Env, logger: s.Logger, timeout: s.timeout()}
	var run *workerRun
	refuse := func(err error) error { // whoever waits hears that nobody answers, until somebody does
		closeAll(sockets)
		sockets = nil
		return err
	}
	w.prepare = func(ctx context.Context) (finish func(), err error) {
		if run, err = s.provide(ctx, name); err != nil {
			return nil, refuse(err)
		}
		return run.end, nil
	}
	w.dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		if network == relayNetwork {
			return run.relay(ctx)
		}
		return s.connect(ctx, name, network, address)
	}
	w.greet = func(l line) error {
		level, err := s.introduce(l, name, w, run)
		if err != nil {
			return refuse(err)
		}
		if sockets == nil {
			if sockets, err = s.listen(name); err != nil {
				return err
			}
		}
		if s.Changed != nil {
			s.Changed(name, level)
		}
		defer w.settle(nil)
		return l.send(nil, sockets...)
	}
	w.launch()
	go func() {
		<-w.gone
		closeAll(sockets)
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.workers[name] == nil { // else the tenant has come back, and has another worker there
			_ = os.RemoveAll(s.in("tmp", name))
		}
	}()
	return w, nil
}

// introduce tells a new worker about its tenant, and waits until it has opened the store.
func (s *Supervisor) introduce(l line, name string, w *child, run *workerRun) (level Level, err error) {
	p := Part{
		Role: Worker, Heartbeat: s.timeout() / beats, Tenant: name, Folder: filepath.Join(s.Folder, name), Temp: s.in("tmp", name),
		Token: TokenOf(s.Token, name), URL: s.URL + Prefix + name, Foreign: s.other(name), Shared: s.shares(name, w.user),
		Settings: run.entries, Contents: run.Contents, Memory: s.Memory / max(s.tenants.Load(), 1),
	}
	w.versions.Store(&run.versions)
	var peers *os.File
	if p.Settings[Ticket] != "" {
		if peers, err = s.listenForPeers(p.Settings[Ticket]); err != nil {
			return level, err
		}
	}
	names, err := s.keep(Part{Role: Keeper, Folder: p.Folder, Settings: p.Settings, Contents: map[Setting][]byte{permitKey: run.PermitKey}})
	if err == nil {
		err = l.send(p, given(names, peers)...)
	}
	closeAll(given(names, peers)) // the port closes with the worker, so its peers notice at once
	if err != nil {
		return level, fmt.Errorf("the worker could not be given its store: %w", err)
	}
	if _, err = l.receive(&level); err != nil {
		return level, fmt.Errorf("the worker exited before it was ready: %w", err)
	}
	return level, nil
}

// listen makes the sockets on which the workers of a tenant answer, one after the other.
func (s *Supervisor) listen(name string) (sockets []*os.File, err error) {
	paths := []string{s.in("sockets", name)}
	if s.SQL != nil {
		paths = append(paths, s.in("sockets", name+forSQL))
	}
	for _, path := range paths {
		// It replaces that of an earlier worker in one step. Without one, clients would be refused as if there were no such tenant.
		fresh := s.in("sockets", "."+rand.Text()[:8])
		l, err := net.ListenUnix("unix", &net.UnixAddr{Name: fresh, Net: "unix"})
		if err != nil {
			return nil, err
		}
		l.SetUnlinkOnClose(false)
		defer l.Close()
		f, err := l.File()
		if err = errors.Join(err, os.Chmod(fresh, 0o600), s.give(fresh, s.gate), os.Rename(fresh, path)); err != nil {
			return nil, err
		}
		sockets = append(sockets, f)
	}
	return sockets, nil
}

func closeAll(files []*os.File) {
	for _, f := range files {
		_ = f.Close()
	}
}

// keep lets the keeper look after a folder, and returns who asks it.
func (s *Supervisor) keep(store Part) (*os.File, error) {
	ours, theirs, err := socketpair()
	if err != nil {
		return nil, err
	}
	defer theirs.Close()
	s.mu.Lock()
	keeper := s.keeper
	s.mu.Unlock()
	if err := keeper.send(store, theirs); err != nil {
		return nil, errors.Join(err, ours.Close())
	}
	return ours, nil
}

// other is a folder of another tenant, or that of all: a worker shows that it cannot read there.
func (s *Supervisor) other(name string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	for other := range s.workers {
		if other != name {
			return filepath.Join(s.Folder, other)
		}
	}
	return s.Folder
}

// shares reports whether a tenant's user is also that of this process, or another tenant's.
func (s *Supervisor) shares(name string, user owner) bool {
	if int(user.uid) == os.Geteuid() || user.uid == s.gate.uid {
		return true
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for other, w := range s.workers {
		if other != name && w.user.uid == user.uid {
			return true
		}
	}
	return false
}

// endWorkers ends all workers, side by side.
func (s *Supervisor) endWorkers() (err error) {
	s.mu.Lock()
	workers := s.workers
	s.workers = nil
	s.mu.Unlock() // one that just begins wants it
	for _, w := range workers {
		s.ending.Go(w.end)
	}
	s.ending.Wait()
	for _, w := range workers {
		err = errors.Join(err, w.lastFailure)
	}
	return err
}

// given are the files that there are.
func given(files ...*os.File) []*os.File {
	return slices.DeleteFunc(files, func(f *os.File) bool { return f == nil })
}
