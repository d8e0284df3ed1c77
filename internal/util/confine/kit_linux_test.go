//go:build amd64 || arm64

package confine

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"syscall"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"graven/internal/testkit/tally"
)

// role names the variable that makes the test binary somebody else: a process
// that confines itself, or one that is attacked.
const role = "GRAVEN_CONFINE_ROLE"

// roles read what they are told from standard input, and answer on standard output.
var roles = map[string]func(in io.Reader) (any, error){
	"nothing":  func(io.Reader) (any, error) { return nil, nil },
	"victim":   beVictim,
	"attacker": attackAll,
	"prober":   probe,
	"worker":   work,
}

func TestMain(m *testing.M) {
	do, other := roles[os.Getenv(role)]
	if !other {
		os.Exit(m.Run())
	}
	answer, err := do(os.Stdin)
	if err == nil {
		err = json.NewEncoder(os.Stdout).Encode(answer)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	_, _ = io.Copy(io.Discard, os.Stdin) // until nobody looks at it any more
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// user is as whom a process runs: nil, as the test itself.
type user = syscall.Credential

// asUsers runs a test as the user that there is and, if that is root, also as another.
func asUsers(t *testing.T, test func(t *testing.T, who *user)) {
	if os.Getuid() != 0 {
		t.Run("user", func(t *testing.T) { test(t, nil) })
		t.Run("root", func(t *testing.T) { tally.Skip(t, tally.PlantedBugs, 1, "a process with all capabilities needs root") })
		return
	}
	t.Run("root", func(t *testing.T) { test(t, nil) })
	t.Run("user", func(t *testing.T) { test(t, &user{Uid: 12321, Gid: 12321}) })
}

// place makes folders for a user, and copies the test binary to where he can run it.
func place(t *testing.T, who *user) (world, string) {
	t.Helper()
	top := t.TempDir()
	check(t, os.Chmod(filepath.Dir(top), 0o755)) // another user has to get in
	w := world{Own: filepath.Join(top, "own"), Foreign: filepath.Join(top, "foreign"), Scratch: filepath.Join(top, "scratch")}
	for _, folder := range []string{w.Own, w.Foreign, w.Scratch} {
		check(t, os.Mkdir(folder, 0o700))
	}
	put := func(name string) { check(t, os.WriteFile(name, []byte("sealed"), 0o600)) }
	put(filepath.Join(w.Foreign, "file"))
	for i := range attacks {
		put(filepath.Join(w.Own, strconv.Itoa(i)))
	}
	program, err := os.ReadFile("/proc/self/exe")
	check(t, err)
	name := filepath.Join(top, "program")
	check(t, os.WriteFile(name, program, 0o755))
	if who != nil {
		check(t, give(top, who))
	}
	return w, name
}

// give makes a user the owner of a folder and all in it.
func give(folder string, who *user) error {
	return filepath.WalkDir(folder, func(name string, _ os.DirEntry, err error) error {
		return errors.Join(err, os.Lchown(name, int(who.Uid), int(who.Gid)))
	})
}

// as is the program as a process with a role.
func as(t *testing.T, program, what string, who *user) *exec.Cmd {
	t.Helper()
	cmd := exec.Command(program)
	cmd.Env = append(os.Environ(), role+"="+what)
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: who}
	cmd.Stderr = os.Stderr
	return cmd
}

// ask starts a process with a role, tells it something, and reads its answer. It
// lives until look has seen it.
func ask(t *testing.T, cmd *exec.Cmd, told, answer any, look func(pid int)) {
	t.Helper()
	in, err := cmd.StdinPipe()
	check(t, err)
	out, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	check(t, json.NewEncoder(in).Encode(told))
	if err := json.NewDecoder(out).Decode(answer); err != nil {
		t.Errorf("no answer: %v", err)
	} else if look != nil {
		look(cmd.Process.Pid)
	}
	check(t, in.Close())
	check(t, cmd.Wait())
}

// victim starts a process that only waits, and is attacked.
func victim(t *testing.T, program string, who *user, w *world) {
	t.Helper()
	cmd := as(t, program, "victim", who)
	in, err := cmd.StdinPipe()
	check(t, err)
	out, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	w.Victim = cmd.Process.Pid
	t.Cleanup(func() {
		in.Close()
		if err := cmd.Wait(); err != nil {
			t.Errorf("the victim died: %v", err)
		}
	})
	_, err = fmt.Fscanln(out, &w.Secret)
	check(t, err)
}

func beVictim(in io.Reader) (any, error) {
	// Where Yama lets only parents trace, allow it to all: the test is about us, not about Yama.
	_ = unix.Prctl(unix.PR_SET_PTRACER, unix.PR_SET_PTRACER_ANY, 0, 0, 0)
	fmt.Println(uintptr(unsafe.Pointer(&secret[0])))
	_, err := io.Copy(io.Discard, in)
	return nil, err
}

// order tells a process what to do.
type order struct {
	World   world
	Confine bool
	Lacking []uint32 // calls that the kernel does not have
}

func (o order) enter() (Done, error) {
	if !o.Confine {
		return Done{}, nil
	}
	for _, call := range o.Lacking {
		if err := install([]unix.SockFilter{
			{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: atNumber},
			{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: call, Jf: 1},
			{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(unix.ENOSYS)},
			{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
		}); err != nil {
			return Done{}, err
		}
	}
	return Enter(Limits{Read: []string{o.World.Own}, Write: []string{o.World.Scratch}})
}

// outcome is how an attack went. Number is 0 if it succeeded.
type outcome struct {
	Number syscall.Errno
	Text   string
}

func outcomeOf(err error) outcome {
	if err == nil {
		return outcome{}
	}
	o := outcome{Number: ^syscall.Errno(0), Text: err.Error()}
	errors.As(err, &o.Number)
	return o
}

// attacked is what an attacker reports.
type attacked struct {
	Done     Done
	Outcomes []outcome // of the attacks, in their order
	Older    []outcome // of threads that were there before, which tried to make a socket and to write a file
}

func attackAll(in io.Reader) (any, error) {
	var o order
	if err := json.NewDecoder(in).Decode(&o); err != nil {
		return nil, err
	}
	var err error
	if o.World.Root, err = unix.Open("/", unix.O_RDONLY|unix.O_DIRECTORY, 0); err != nil {
		return nil, err
	}
	pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err != nil {
		return nil, err
	}
	o.World.Pair = pair[0]
	if o.World.Listener, err = unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM, 0); err != nil {
		return nil, err
	}
	// Without a name the kernel gives it one that is no path.
	if err := errors.Join(unix.Bind(o.World.Listener, &unix.SockaddrUnix{}), unix.Listen(o.World.Listener, 1)); err != nil {
		return nil, err
	}
	const threads = 8
	ready, entered, older := make(chan bool), make(chan bool), make(chan outcome)
	for i := range threads {
		go func() {
			runtime.LockOSThread()
			ready <- true
			<-entered
			if i%2 == 0 {
				older <- outcomeOf(socket(unix.AF_INET, unix.SOCK_DGRAM, 0)(o.World, ""))
			} else {
				older <- outcomeOf(writes(filepath.Join(o.World.Own, "0"), unix.O_WRONLY))
			}
		}()
	}
	for range threads {
		<-ready
	}
	var a attacked
	if a.Done, err = o.enter(); err != nil {
		return nil, err
	}
	close(entered)
	for range threads {
		a.Older = append(a.Older, <-older)
	}
	for i, attack := range attacks {
		result := make(chan outcome)
		go func() {
			runtime.LockOSThread() // never unlocked: the thread ends with all that was done to it
			result <- outcomeOf(attack.do(o.World, filepath.Join(o.World.Own, strconv.Itoa(i))))
		}()
		a.Outcomes = append(a.Outcomes, <-result)
	}
	return a, nil
}
