package audit

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"graven/internal/format/proof"
)

// Errors of rounds that were not finished, and of Open. None says that a log is dishonest.
var (
	// ErrAway: the server does not answer, or is busy, or is behind, or so are its witnesses.
	ErrAway = errors.New("temporarily unable to audit")
	// ErrDenied: the server does not let this auditor see what it needs.
	ErrDenied = errors.New("the auditor was denied access")
	// ErrKey: the log does not sign with a key that was given.
	ErrKey = errors.New("the log has a different key")
	// ErrOptions: what is asked for cannot be done, or not with this log.
	ErrOptions = errors.New("cannot audit")
)

// Depth says how the groups of a vault are checked.
type Depth string

// The depths.
const (
	Probe       Depth = "probe"       // not at all: growth and samples. Logs of other programs have no other
	Transitions Depth = "transitions" // by a proof of each, without a state
	Replay      Depth = "replay"      // by computing the state
)

// Values says which values are read and hashed in a round.
type Values string

// Each includes the one before it.
const (
	NoValues      Values = "none"
	SampledValues Values = "sampled" // one of each sampled record
	NewValues     Values = "new"     // those that no round has read with this setting
	AllValues     Values = "all"     // all, and all records, in every round
)

// Options say what is audited, and how.
type Options struct {
	// Dir is the folder with all that is remembered. It is made if it is missing.
	Dir string
	// URLs are of vaults (SERVER/log/NAME), of whole servers, or of logs that follow C2SP
	// tlog-tiles. None: those of Logs.
	URLs []string
	// Tiles: all URLs are read by tlog-tiles alone, whatever they look like.
	Tiles bool
	// Logs are the keys that are trusted. At a URL that one of them names no others count.
	Logs []proof.PolicyLog
	// TrustFirstKey: of a vault without a key in Logs, that is kept which its server names first.
	TrustFirstKey bool
	// Quorum says which witnesses must have cosigned; its logs do not count. Nil: none.
	Quorum *proof.Policy

	Depth   Depth  // default: Replay
	Values  Values // default: SampledValues
	Samples int    // records of each log that are picked at random in each round

	// KeepGoing: a finding ends the audit of its log, and not that of the others.
	KeepGoing bool
	// Workers is how many logs are audited at a time. Default: 4.
	Workers int
	// Memory is for replayed states, in bytes: half for a cache of pages, half for what the workers
	// have not written yet. Records that are read ahead take up to a quarter more, or one group for
	// each worker if that is more. Default: 64 MiB.
	Memory int64

	// Token is shown to servers of vaults, and not to logs that are read by tlog-tiles alone.
	Token string
	// Transport sends the requests; nil: http.DefaultTransport.
	Transport http.RoundTripper
	// Patience is how long a request to a vault is sent again within a round. Default: 15 seconds.
	Patience time.Duration
	// Stall is how long an answer may take for each 16 KiB. Default: one minute.
	Stall time.Duration

	// Report hears of each round, one at a time. Nil: nobody does.
	Report func(Report)
	// Logger hears of keys that are trusted at first sight, and of states that are built again.
	Logger *slog.Logger
	// Progress is called often during a round, never at the same time as itself or Report. It may be nil.
	Progress func(Progress)
}

// Report is what a round over one log has done.
type Report struct {
	URL      string
	Origin   string // empty: not known
	Size     uint64 // records under the checkpoint of the round
	Checked  uint64 // of these, how many were replayed or proven by now, from the first on
	Cosigned uint64 // and how many the quorum has cosigned

	// Of this round alone:
	Records  uint64 // replayed or proven
	Samples  uint64 // records that were picked and found good
	Values   uint64 // read and found good
	Withheld uint64 // values that the token may not read: those of grants, and with a weak token definitions of tables; in a probe also disposed ones
	Disposed uint64 // values that are gone, and that a checked disposal covers

	// Err is nil, or a [*Finding], or why the round was not finished.
	Err error
}

// settle puts in the defaults, and refuses what makes no sense.
func (o *Options) settle() error {
	o.Depth, o.Values = cmp.Or(o.Depth, Replay), cmp.Or(o.Values, SampledValues)
	o.Workers, o.Memory, o.Stall = cmp.Or(o.Workers, 4), cmp.Or(o.Memory, 64<<20), cmp.Or(o.Stall, time.Minute)
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.Transport == nil {
		o.Transport = http.DefaultTransport
	}
	if o.Quorum != nil {
		if _, wanted := o.Quorum.Quorum(); !wanted {
			o.Quorum = nil
		}
	}
	if len(o.URLs) == 0 {
		for _, l := range o.Logs {
			if l.URL == "" {
				o.Logger.Warn("a log has no URL, and is not audited", "log", l.Key.Name())
				continue
			}
			o.URLs = append(slices.Clip(o.URLs), l.URL)
		}
	}
	switch {
	case o.Dir == "":
		return fmt.Errorf("%w: a folder for the auditor's state is required", ErrOptions)
	case len(o.URLs) == 0:
		return fmt.Errorf("%w: expected a URL, or a witness policy with a line `log VKEY URL`", ErrOptions)
	case !slices.Contains([]Depth{Probe, Transitions, Replay}, o.Depth):
		return fmt.Errorf("%w: depth %q, expected probe, transitions or replay", ErrOptions, o.Depth)
	case !slices.Contains([]Values{NoValues, SampledValues, NewValues, AllValues}, o.Values):
		return fmt.Errorf("%w: values %q, expected none, sampled, new or all", ErrOptions, o.Values)
	case o.Samples < 0 || o.Workers < 0 || o.Memory < 0 || o.Stall < 0:
		return fmt.Errorf("%w: %d samples, %d workers, %d bytes of memory, a stall of %v: none of these may be negative", ErrOptions, o.Samples, o.Workers, o.Memory, o.Stall)
	}
	return nil
}
