//go:build linux

package tenants

// A judge verifies a vault's disposals for the keeper. It parses what a worker has written, and its memory grows with
// the log. So it is a process of its own, with the rights of the store's owner.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"time"

	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx/osfs"
	"graven/internal/storage/keeper"
)

// isJudge reports whether a process was started by the keeper, for one store.
func (p *Part) isJudge() bool { return p.Role == Keeper && p.Folder != "" }

// judge reads the name of a vault, and prints the result of a [keeper.Judge].
func (p *Part) judge(ctx context.Context) error {
	name, err := io.ReadAll(os.Stdin)
	if err != nil {
		return err
	}
	disk, err := osfs.Open(p.Folder)
	if err != nil {
		return err
	}
	defer disk.Close()
	stubs, err := check.DisposalsOf(ctx, disk, string(name), time.Now)
	if err != nil {
		return err
	}
	return json.NewEncoder(os.Stdout).Encode(stubs)
}

func judgeOf(folder string, report func(error)) keeper.Judge {
	return func(ctx context.Context, vault string) map[string]string {
		stubs, err := runJudge(ctx, folder, vault)
		if err != nil && ctx.Err() == nil {
			report(fmt.Errorf("keeper of %s: the disposed blocks of vault %q stay: %w", folder, vault, err))
		}
		return stubs
	}
}

func runJudge(ctx context.Context, folder, vault string) (stubs map[string]string, err error) {
	info, err := os.Stat(folder)
	if err != nil {
		return nil, err
	}
	ours, theirs, err := newLine()
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, ours.Close(), theirs.Close()) }()
	if err := (line{ours}).send(Part{Role: Keeper, Folder: folder}); err != nil {
		return nil, err
	}
	cmd := exec.CommandContext(ctx, "/proc/self/exe", os.Args[1:]...)
	cmd.Args[0], cmd.Stdin, cmd.ExtraFiles = os.Args[0], strings.NewReader(vault), []*os.File{theirs}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if user := info.Sys().(*syscall.Stat_t); os.Geteuid() == 0 && user.Uid != 0 {
		cmd.SysProcAttr.Credential = &syscall.Credential{Uid: user.Uid, Gid: user.Gid}
	}
	runtime.LockOSThread() // Pdeathsig goes by the thread that has started the process
	defer runtime.UnlockOSThread()
	out, err := cmd.Output()
	if exit, is := errors.AsType[*exec.ExitError](err); is {
		return nil, fmt.Errorf("%w: %.1000q", err, bytes.TrimSpace(exit.Stderr))
	}
	if err == nil {
		err = json.Unmarshal(out, &stubs)
	}
	return stubs, err
}
