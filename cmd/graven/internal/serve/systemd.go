package serve

import (
	"errors"
	"net"
	"os"
	"strings"

	"graven/cmd/graven/internal/cli"
)

const (
	// notifyVariable names the service manager's datagram socket; see sd_notify(3).
	notifyVariable = "NOTIFY_SOCKET"
	// reloadVariable names a file for the result of each SIGHUP: the line "ok", or the error. The units' ExecReload
	// empties the file, sends the signal and waits for the line, because sd_notify cannot make a reload fail.
	reloadVariable = "RELOAD_RESULT_FILE"
)

// systemd tells the service manager how a start and a reload went. Without the variables, it does nothing. It is safe for
// concurrent use.
type systemd struct {
	socket     string
	reloadFile string
	talk       func(format string, args ...any)
}

// takeSystemd removes the variables from the environment, so that no child process reports for this one.
func takeSystemd(a *cli.App) systemd {
	take := func(name string) string {
		value := a.Conf.Env.Get(name)
		_ = os.Unsetenv(name) // the name is valid
		return value
	}
	return systemd{socket: take(notifyVariable), reloadFile: take(reloadVariable), talk: a.Talk}
}

// awaitsStart reports whether a service manager waits for [systemd.ready].
func (s systemd) awaitsStart() bool { return s.socket != "" }

// ready ends "systemctl start". Call it when all listeners are open.
func (s systemd) ready() { s.started("serving") }

// waitsForNodes ends "systemctl start" for a new cluster node. Whoever starts the nodes one after the other could not get
// to the missing ones otherwise.
func (s systemd) waitsForNodes(missing []string) {
	s.started("not serving yet; the first start waits for the nodes " + cli.OneLine(strings.Join(missing, ", ")))
}

func (s systemd) started(status string) {
	s.reloaded(nil) // ExecReload empties the file, and so needs it to exist
	if err := s.notify("READY=1\nSTATUS=" + status + "\n"); err != nil {
		s.talk("warning: cannot tell the service manager that this process is ready: %v", err)
	}
}

//safeguard:none systemctl start does not return if this fails
func (s systemd) notify(state string) error {
	if s.socket == "" {
		return nil
	}
	conn, err := net.Dial("unixgram", s.socket) // as in sd_notify, a leading @ means the abstract namespace
	if err != nil {
		return err
	}
	_, err = conn.Write([]byte(state))
	return errors.Join(err, conn.Close())
}

// reloaded ends "systemctl reload", which fails unless failure is nil.
func (s systemd) reloaded(failure error) {
	if s.reloadFile == "" {
		return
	}
	result := "ok"
	if failure != nil {
		result = "the reload failed, and the old TLS files stay in use: " + cli.OneLine(failure.Error())
	}
	if err := os.WriteFile(s.reloadFile, []byte(result+"\n"), 0o600); err != nil {
		s.talk("warning: %s: %v", reloadVariable, err)
	}
}
