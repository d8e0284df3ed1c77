//go:build linux || darwin || freebsd

package envelope

import (
	"bufio"
	"crypto/rand"
	"encoding/json"
	"os"
	"os/signal"
	"runtime/debug"
	"syscall"
	"time"

	"golang.org/x/time/rate"

	"graven/internal/envelope/host"
	"graven/internal/envelope/sandbox"
	"graven/internal/envelope/wire"
)

// workerVariable is set in the environment of a worker process. It holds workerSettings as JSON.
const workerVariable = "GRAVEN_ENVELOPE_WORKER"

type workerSettings struct {
	Cache  string
	Memory uint64
}

// RunIfWorker returns at once, unless this process was started as a worker. Then it runs the guest
// and exits. A program that calls [Start] must call it first in main, and a test in TestMain.
func RunIfWorker() {
	text := os.Getenv(workerVariable)
	if text == "" || len(os.Args) != 3 {
		return
	}
	// A terminal and a service manager signal all processes. The parent then stops the guest in order.
	signal.Ignore(syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	var settings workerSettings
	err := json.Unmarshal([]byte(text), &settings)
	if err == nil {
		err = work(Folder(os.Args[2]), settings)
	}
	if err != nil {
		_, _ = os.Stdout.Write(wire.Append(nil, 0, wire.Fail(err))) // the parent may be gone
		os.Exit(1)
	}
	os.Exit(0)
}

// work runs the guest of a folder on the parcels of standard input.
func work(folder Folder, settings workerSettings) error {
	log, parent := logger(os.Stderr, folder.logName()), bufio.NewReaderSize(os.Stdin, 64<<10)
	wasm, err := appendParcel(nil, parent)
	if err != nil {
		return err
	}
	tenant, err := folder.Open()
	if err != nil {
		return err
	}
	defer tenant.Close()
	module, err := sandbox.Compile(wasm, settings.Cache, log)
	if err != nil {
		return err
	}
	debug.FreeOSMemory() // the compiler's
	reports := rate.NewLimiter(1, 100)
	report := func(err error) {
		if reports.Allow() {
			log.Warn("a request of the guest was refused or failed", "err", err)
		}
	}
	storage := host.New(tenant.Disk, host.Options{Report: report})
	defer storage.Close()
	requests, err := newInbox(parent)
	if err != nil {
		return err
	}
	start := wire.Append(nil, 0, tenant.Start(settings.Memory))
	return module.Run(sandbox.Env{
		Port: storage.Call, Now: time.Now, Rand: rand.Reader, Log: log, Memory: settings.Memory,
		Sign: func(request []byte) []byte { return tenant.Sign(request, report) },
		Receive: func(wait time.Duration) (batch []byte, err error) {
			if batch, start = start, nil; batch != nil {
				return batch, nil
			}
			return requests.next(wait)
		},
		Wake: requests.wake,
		Send: func(replies []byte) error {
			_, err := os.Stdout.Write(replies)
			requests.replied()
			return err
		},
	})
}
