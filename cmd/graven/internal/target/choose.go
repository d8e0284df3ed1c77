package target

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/server/storesocket"
	"graven/internal/storage/fsx/osfs"
	"graven/internal/util/timex"
)

const (
	// storeLock is the file that a writer of the store has locked.
	storeLock = "lock"
	// While another process has the store, a command looks for the socket at this interval.
	lookEvery = 20 * time.Millisecond
	// leastWait is what remains of a longer --lock-wait for taking the lock, however long the command has looked.
	leastWait = time.Second
	// publishWithin bounds the wait for a server that is paused, or whose disk hangs.
	publishWithin = 10 * time.Second
)

// Served reports whether the command works through a server: that of --server, or the store's own after [Choose].
func Served(a *cli.App) bool { return a.Conf.Server != "" || a.Socket != nil }

// overSocket reports whether that server is the store's own.
func overSocket(a *cli.App) bool { return a.Conf.Server == "" && a.Socket != nil }

// RemembersLog reports whether v compares the log with a checkpoint that an earlier command has saved.
func RemembersLog(v Ledger) bool {
	r, remote := v.(*Remote)
	return remote && !overSocket(r.App)
}

// Choose decides how a command that is going to write reaches the store: through its server if one runs, and otherwise
// through its files. Commands that only read need no choice, because they can always use the files.
//
// Unless it fails, the caller must call end when the command is done.
func Choose(ctx context.Context, a *cli.App) (end func(), _ error) {
	if a.Conf.Server != "" {
		return func() {}, nil
	}
	socket, left := awaitSocket(ctx, a)
	if a.Socket = socket; socket == nil {
		a.Waited = max(0, a.Conf.LockWait-max(left, leastWait))
		return func() { a.Waited = 0 }, nil
	}
	limit := max(a.Conf.LockWait, publishWithin)
	within, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if err := socket.Begin(within); err != nil && within.Err() != nil { // the command's own requests report other errors
		socket.Close()
		return nil, cmp.Or(context.Cause(ctx), cli.WithHint(
			&AnsweredError{fmt.Sprintf("store %s: its server has not answered within %v", a.Conf.Store, limit), base.ErrBusy},
			"Nothing was written. Check that the server is not paused, or raise --lock-wait."))
	}
	return func() {
		socket.Close()
		last, cancel := context.WithCancel(context.WithoutCancel(ctx))
		defer cancel()
		defer context.AfterFunc(ctx, func() { time.AfterFunc(time.Second, cancel) })() // a signal leaves less time
		// This is for tools that copy the files next, such as cp. A command that reads asks again, and reports a failure.
		_ = Publish(last, a.Conf.Store)
	}, nil
}

// Publish returns when a reader of a store's files sees all that its writer, if it has one, has acknowledged. It would
// otherwise miss up to a second of writes.
func Publish(ctx context.Context, store string) error {
	if !IsLocked(store) {
		return nil
	}
	within, cancel := context.WithTimeout(ctx, publishWithin)
	defer cancel()
	socket, err := storesocket.Find(within, store, "")
	if err == nil {
		defer socket.Close()
		err = socket.Publish(within)
	} else {
		err = storesocket.AwaitPublished(within, store, func() bool { return IsLocked(store) })
	}
	if err == nil || !IsLocked(store) { // a writer that has ended has published
		return nil
	}
	return cmp.Or(ctx.Err(), cli.WithHint(
		&AnsweredError{fmt.Sprintf("store %s: the result may lack the newest writes, because its writer has not published them: %v", store, err), base.ErrBusy},
		"Look at the log of the process that has the store, and run the command again."))
}

// awaitSocket returns nil unless a server has the store. It waits as long as for the lock, because its holder may be
// a server that is starting. left is the rest of that time.
func awaitSocket(ctx context.Context, a *cli.App) (_ *storesocket.Client, left time.Duration) {
	actor := a.Conf.Actor
	if a.Conf.Sign != "" { // each request names the signer
		actor = ""
	}
	for left = a.Conf.LockWait; IsLocked(a.Conf.Store); left -= lookEvery {
		if socket, err := storesocket.Find(ctx, a.Conf.Store, actor); err == nil {
			return socket, left
		}
		if left <= 0 {
			break
		}
		if timex.Sleep(ctx, lookEvery) != nil {
			return nil, left
		}
	}
	return nil, left
}

// IsLocked reports whether another process has the store open for writing.
func IsLocked(store string) bool {
	disk, err := osfs.Open(store)
	if err != nil {
		return false
	}
	defer disk.Close()
	if _, err := disk.Stat(storeLock); err != nil {
		return false
	}
	lock, err := disk.LockShared(storeLock)
	if err == nil {
		err = lock.Close()
	}
	return errors.Is(err, base.ErrLocked)
}

// Protections names what the settings protect new keys with.
func Protections(a *cli.App) (names []string) {
	if a.Conf.Passphrase().Given() {
		names = append(names, "passphrase")
	}
	if a.Conf.MasterKey().Given() {
		names = append(names, "master key")
	}
	if a.Conf.SignerSocket != "" {
		names = append(names, "signer")
	}
	return names
}

// CheckProtections is for a command that makes keys. It refuses if the store's server would make them without a
// protection that the command's settings ask for.
func CheckProtections(a *cli.App) error {
	if !overSocket(a) {
		return nil
	}
	has, err := a.Socket.Protections()
	if err != nil {
		return Answered(err)
	}
	for _, name := range Protections(a) {
		if !slices.Contains(has, name) {
			return cli.WithHint(fmt.Errorf("store %s: %w: its server would make the new keys, and was not given a %s", a.Conf.Store, base.ErrLocked, name),
				"Nothing was written. Stop the server and run the command again, or restart the server with that setting.")
		}
	}
	return nil
}

// socketPurpose is recorded for what a writing command reads, so that a policy which wants a purpose does not refuse it.
const socketPurpose = "a local command that writes"

// ReadReasons returns the purpose and the case of the command's reads through a server. Their flags are only for --server.
func ReadReasons(a *cli.App) (purpose, reference string) {
	if overSocket(a) {
		return socketPurpose, ""
	}
	return a.Conf.ReadFor, a.Conf.ReadCase
}

// socketOptions are [Options] for the store's own server. The owner trusts it as far as the store's files, so no key and
// no checkpoint is saved.
func socketOptions(a *cli.App) client.Options {
	return client.Options{
		URL: storesocket.URL, Vault: a.Conf.Vault, Patience: patience, TrustErasures: true, State: client.NoState,
		HTTP: &http.Client{Transport: roundTripper{a.Socket, a}},
	}
}
