package conformance

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"
)

// Request asks a client in a driver to do one thing. README.md lists the fields of each Op.
type Request struct {
	Op     string `json:"op"`
	Client int    `json:"client"`

	URL        string `json:"url,omitempty"`
	Vault      string `json:"vault,omitempty"`
	Token      string `json:"token,omitempty"`
	LogKey     string `json:"log_key,omitempty"`
	State      string `json:"state,omitempty"`
	PatienceMS int    `json:"patience_ms,omitempty"`

	Key     []byte    `json:"key,omitempty"`
	Prefix  []byte    `json:"prefix,omitempty"`
	Limit   uint64    `json:"limit,omitempty"`
	Reverse bool      `json:"reverse,omitempty"`
	At      uint64    `json:"at,omitempty"`
	Time    time.Time `json:"time,omitzero"`
	Subject string    `json:"subject,omitempty"`
	Seq     uint64    `json:"seq,omitempty"`
	From    uint64    `json:"from,omitempty"`
	Count   int       `json:"count,omitempty"`
	ID      string    `json:"id,omitempty"`
	Ops     []Op      `json:"ops,omitempty"`
	File    []byte    `json:"file,omitempty"`
	Stream  string    `json:"stream,omitempty"`
	Where   []string  `json:"where,omitempty"`
	After   *string   `json:"after,omitempty"`
}

// Op is a put or a delete in a transaction.
type Op struct {
	Op     string         `json:"op"`
	Key    []byte         `json:"key"`
	Value  []byte         `json:"value,omitzero"` // empty, but not nil, for an empty value
	Type   string         `json:"type,omitempty"`
	Stream bool           `json:"stream,omitempty"`
	If     map[string]any `json:"if,omitempty"`
}

// Refusal is an error that a client raised.
type Refusal struct {
	Kind, Message string
	ID            string // the idempotency id of a failed commit
	// Known, Shown and Proof are the evidence of a fork.
	Known, Shown, Proof []byte
}

func (r *Refusal) Error() string { return r.Kind + ": " + r.Message }

// Driver is a process that passes requests to the clients of one language. It handles one
// request at a time.
type Driver struct {
	cmd     *exec.Cmd
	stdin   io.Closer
	encoder *json.Encoder
	decoder *json.Decoder
}

// hangTimeout ends a driver whose client waits or reads for ever.
const hangTimeout = 2 * time.Minute

// StartDriver starts the driver script with an interpreter and additional variables. The caller must stop it.
func StartDriver(interpreter, script string, env ...string) (*Driver, error) {
	cmd := exec.Command(interpreter, script)
	cmd.Env = append(os.Environ(), env...)
	cmd.Stderr = os.Stderr
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return &Driver{cmd: cmd, stdin: stdin, encoder: json.NewEncoder(stdin), decoder: json.NewDecoder(stdout)}, nil
}

// Ask sends a request, and decodes into result whatever the client returned, even with a refusal.
// An error means that the driver itself has failed.
func (d *Driver) Ask(q Request, result any) (*Refusal, error) {
	watchdog := time.AfterFunc(hangTimeout, func() { _ = d.cmd.Process.Kill() }) // Decode then fails
	defer watchdog.Stop()
	answer := struct {
		Result any
		Error  *Refusal
	}{Result: result}
	err := d.encoder.Encode(q)
	if err == nil {
		err = d.decoder.Decode(&answer)
	}
	if err != nil {
		return nil, fmt.Errorf("%v gave no valid answer to %q within %v: %w", d.cmd.Args, q.Op, hangTimeout, err)
	}
	return answer.Error, nil
}

// PeakMiB returns the most memory that the process has used so far, or 0 on a system without /proc.
func (d *Driver) PeakMiB() int {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", d.cmd.Process.Pid))
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	var kib int
	_, _ = fmt.Sscan(peak, &kib)
	return kib >> 10
}

// Stop kills the process, so that only what its clients saved durably survives.
func (d *Driver) Stop() {
	_ = errors.Join(d.cmd.Process.Kill(), d.stdin.Close(), d.cmd.Wait()) // all three report the kill
}
