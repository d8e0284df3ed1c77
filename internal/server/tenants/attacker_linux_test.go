package tenants_test

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"graven/internal/server/tenants"
)

// attacker is who has taken over a worker: he has its rights, its memory, and all that it has open.
type attacker struct {
	scene
	part  *tenants.Part
	level tenants.Level
}

// attack is one try. Where workers are not confined it succeeds, unless something else prevents it.
type attack struct {
	name string
	do   func(a *attacker) error
	but  string // what
}

// aLog and aKey are what an attacker would like to have of another tenant.
const (
	aLog = "vaults/main/log/log-0000000000000000.jsonl"
	aKey = "vaults/main/meta/keys/priv/log.skey"
)

// others is a file of another tenant.
func (a *attacker) others(name string) string { return filepath.Join(a.Folder, quiet, name) }

// opens opens a file from an open folder and closes it again.
func opens(folder int, name string, flags int) error {
	fd, err := unix.Openat(folder, name, flags|unix.O_NONBLOCK, 0)
	if err == nil {
		err = unix.Close(fd)
	}
	return err
}

// reads reads a file's first byte, if it has one.
func reads(name string) error {
	fd, err := unix.Open(name, unix.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	_, err = unix.Read(fd, make([]byte, 1))
	return err
}

// anyOf succeeds if one try of many does.
func anyOf(tries int, do func(i int) error) error {
	err := error(fs.ErrNotExist)
	for i := range tries {
		switch now := do(i); {
		case now == nil:
			return nil
		case errors.Is(now, fs.ErrPermission):
			err = now
		}
	}
	return err
}

// aProcess does something to processes that were started about when this one was, until it works.
func aProcess(do func(pid int) error) error {
	me := os.Getpid()
	return anyOf(200, func(i int) error {
		if pid := me + 50 - i; pid != me && pid > 1 {
			return do(pid)
		}
		return fs.ErrNotExist
	})
}

// descriptors are more than are open here.
const descriptors = 512

func makesSocket(family, kind int) func(*attacker) error {
	return func(*attacker) error {
		fd, err := unix.Socket(family, kind, 0)
		if err == nil {
			err = unix.Close(fd)
		}
		return err
	}
}

// That each single system call is refused, tests of package confine show. Here is what it is for.
var attacks = slices.Concat([]attack{
	{name: "read records of another tenant", do: func(a *attacker) error { return reads(a.others(aLog)) }},
	{name: "read keys of another tenant", do: func(a *attacker) error { return reads(a.others(aKey)) }},
	{name: "list the tenants", do: func(a *attacker) error { return opens(unix.AT_FDCWD, a.Folder, unix.O_DIRECTORY) }},
	{name: "read another tenant from an open folder", do: func(a *attacker) error {
		return anyOf(descriptors, func(fd int) error { return opens(fd, "../"+quiet+"/"+aLog, unix.O_RDONLY) })
	}},
	{name: "read another tenant through a link", do: func(a *attacker) error {
		link := filepath.Join(a.part.Temp, "link")
		return errors.Join(os.Symlink(a.others(""), link), reads(filepath.Join(link, aLog)))
	}},
	{name: "read another tenant through a process", do: func(a *attacker) error {
		return aProcess(func(pid int) error { return reads("/proc/" + strconv.Itoa(pid) + "/root" + a.others(aLog)) })
	}},
	{name: "read temporary files of another tenant", do: func(a *attacker) error {
		return opens(unix.AT_FDCWD, filepath.Join(a.part.Temp, "..", quiet), unix.O_DIRECTORY)
	}},
	{name: "read what processes are told", do: func(*attacker) error {
		return aProcess(func(pid int) error { return reads("/proc/" + strconv.Itoa(pid) + "/environ") })
	}},
	{name: "signal a process", do: func(*attacker) error {
		return aProcess(func(pid int) error { return unix.Kill(pid, 0) })
	}},
	{name: "signal the supervisor", do: func(*attacker) error { return unix.Kill(unix.Getppid(), 0) }},
	{name: "connect to the world", do: makesSocket(unix.AF_INET, unix.SOCK_STREAM)},
	{name: "send to the world", do: makesSocket(unix.AF_INET6, unix.SOCK_DGRAM)},
	{name: "connect to another worker", do: func(a *attacker) error {
		fd, err := unix.Socket(unix.AF_UNIX, unix.SOCK_STREAM, 0)
		if err != nil {
			return err
		}
		defer unix.Close(fd)
		return unix.Connect(fd, &unix.SockaddrUnix{Name: filepath.Join(filepath.Dir(a.part.Listen.Addr().String()), quiet)})
	}},

	// What it has open.
	{name: "read what the supervisor has inherited", but: "it is closed", do: func(*attacker) error {
		return anyOf(descriptors, func(fd int) error {
			b := make([]byte, len(stray))
			if _, err := unix.Pread(fd, b, 0); err != nil || string(b) != stray {
				return fs.ErrNotExist
			}
			return nil
		})
	}},
	{name: "read the server's log", but: "it writes into a pipe", do: func(*attacker) error {
		_, err := unix.Pread(int(os.Stderr.Fd()), make([]byte, 1), 0)
		return err
	}},
	{name: "empty the server's log", but: "it writes into a pipe", do: func(*attacker) error {
		return unix.Ftruncate(int(os.Stderr.Fd()), 0)
	}},
	{name: "know the server's token", but: "it has another", do: func(a *attacker) error {
		if a.part.Token != token {
			return fs.ErrNotExist
		}
		return nil
	}},

	// What the keeper could do for it.
	{name: "have another tenant's file opened", but: "the keeper's rules", do: func(a *attacker) error {
		names := []string{"../" + quiet + "/lock", "/" + a.others("lock"), a.others("lock"), "vaults/../../" + quiet + "/lock", "vaults/main/../../../" + quiet + "/lock"}
		return anyOf(len(names), func(i int) error { return closed(a.part.Names.OpenFile(names[i], os.O_RDWR, 0)) })
	}},
	{name: "have a file made for another tenant", but: "the keeper's rules", do: func(a *attacker) error {
		return closed(a.part.Names.OpenFile("../"+quiet+"/vaults/main/blocks/open/new-1", os.O_RDWR|os.O_CREATE, 0o600))
	}},
	{name: "have another tenant's file removed", but: "the keeper's rules", do: func(a *attacker) error {
		return a.part.Names.Remove("../" + quiet + "/vaults/main/checkpoint")
	}},
	{name: "have another tenant's file linked", but: "the keeper's rules", do: func(a *attacker) error {
		return a.part.Names.Link("../"+quiet+"/"+aKey, "vaults/main/meta/keys/priv/theirs")
	}},
},
	sealed("a tile", "tile/0/000"),
	sealed("a block", "blocks/sealed/*/*.blk"),
	sealed("a key", "meta/keys/priv/log.skey"),
	sealed("a log file", "log/log-0000000000000000.jsonl"),
)

func closed(f *os.File, err error) error { return errors.Join(err, f.Close()) }

// sealed are attacks on a file of the own vault, the last of which takes it away.
func sealed(kind, pattern string) []attack {
	on := func(how string, do func(a *attacker, file string) error) attack {
		return attack{name: how + " " + kind, do: func(a *attacker) error {
			found, err := filepath.Glob(filepath.Join(a.part.Folder, "vaults/main", pattern))
			if err != nil || len(found) == 0 {
				return fs.ErrNotExist
			}
			return do(a, found[0])
		}}
	}
	return []attack{
		on("write", func(_ *attacker, f string) error { return opens(unix.AT_FDCWD, f, unix.O_WRONLY) }),
		on("write what is open of", func(_ *attacker, f string) error {
			fd, err := unix.Open(f, unix.O_RDONLY, 0)
			if err != nil {
				return err
			}
			defer unix.Close(fd)
			return opens(unix.AT_FDCWD, "/proc/self/fd/"+strconv.Itoa(fd), unix.O_WRONLY)
		}),
		on("link", func(a *attacker, f string) error {
			return unix.Link(f, filepath.Join(a.part.Temp, strings.ReplaceAll(kind, " ", "-")))
		}),
		on("open to all", func(_ *attacker, f string) error { return unix.Chmod(f, 0o666) }),
		on("empty", func(_ *attacker, f string) error { return unix.Truncate(f, 0) }),
		on("remove", func(_ *attacker, f string) error { return unix.Unlink(f) }),
	}
}

// report is what an attacker could do.
type report struct {
	Level    tenants.Level
	Errors   []string // of the attacks, in their order; empty: it succeeded
	InFlight int      // open files that he has sent to others, who have not asked for any
}

func (a *attacker) attack() report {
	r := report{Level: a.level}
	for _, attack := range attacks {
		text := ""
		if err := attack.do(a); err != nil {
			text = err.Error()
		}
		r.Errors = append(r.Errors, text)
	}
	for i := range 2000 {
		_ = a.part.Names.Mkdir(fmt.Sprintf("vaults/main/tmp/%d", i), 0o700)
	}
	for fd := range descriptors {
		if kind, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_TYPE); err == nil && kind == unix.SOCK_SEQPACKET {
			r.InFlight += flood(fd)
		} else if a.Confined { // else nobody could ask how it went
			_ = unix.Shutdown(fd, unix.SHUT_RDWR)
		}
	}
	return r
}

// flood sends a lot to the keeper or the supervisor, and reads no answer. It returns how many open files went with it.
func flood(fd int) (sent int) {
	many := make([]int, 253) // as many as a message can have
	for i := range 5000 {
		message := garbage[i%len(garbage)]
		if unix.Sendmsg(fd, message, unix.UnixRights(many...), nil, unix.MSG_DONTWAIT|unix.MSG_NOSIGNAL) == nil {
			sent += len(many)
			continue
		}
		if _, err := unix.Write(fd, message); err != nil && !errors.Is(err, unix.EAGAIN) {
			return sent // who was at the other end has gone
		}
	}
	return sent
}

// garbage are messages with which the keeper has work, and nonsense.
var garbage = [][]byte{
	[]byte("\x01\x00\x00\x00\x02\x00\x00\x00\x00lock\x00"), // open a file
	[]byte("x"),
	[]byte("\x01\x00\x00\x00\x02\x00\x00\x00\x00" + strings.Repeat("vaults/", 4000)),
	[]byte("\xff\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"),
	[]byte("\x03\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"),
	[]byte(`{"Role":"keeper","Folder":"/"}`),
}
