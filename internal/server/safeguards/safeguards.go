// Package safeguards says what protects a vault from loss and from a rewritten history, and what it still lacks for
// production. The status command, the metrics and the console all render its report.
//
// # Model
//
// A vault should have three things: a backup of its ledger, a backup of its keys, and an outside party that vouches for
// its log. [Assess] finds the first two in this machine's notes, and the third in the ledger and among the cosignatures.
//
// The report also has one check for each of the [Kinds]. A safeguard is failing if its worker has recorded a failure, and
// stale if its work has waited too long, as it does when the worker hangs, or if something is about to expire.
//
// # Coverage
//
// A function that runs one of a server's background jobs, or sets up the way to an outside service, names the checks that
// cover it, in its comment or above the statement. If none does, it says why none is needed:
//
//	//safeguard:backup,key_backup
//	//safeguard:none it runs only at startup, which fails without it
//
// The tests of cmd/graven find those functions in the goroutines of a running server and in the source, and fail for one
// that names nothing.
//
// # Invariants
//
//   - A backup is reported only if a note says that it was completed. Copies by other tools are not known.
//   - Nothing is said to be lacking that another process may supply without this one's knowledge.
//   - A note that cannot be read fails its check. It is never taken for absent.
//   - If the vault would refuse an advised command now, the advice says what has to come first.
//   - What only another process knows is reported as unknown. An idle vault alone makes nothing stale.
//   - After [HideCauses], the report has no path, address or error text, and anyone who may read the log can have it.
package safeguards

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/vault"
	"graven/internal/format/record/anchoring"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
	"graven/internal/oversight/cosign"
	"graven/internal/wire/ledgerpb"
)

// The states of keys, the kinds of attesters and their problems, as [ledgerpb.Safeguards] documents them.
const (
	saved, unsaved, none, elsewhere = "saved", "unsaved", "none", "elsewhere"
	witness, timestamp, anchor      = "witness", "timestamp", "anchor"
	failing, disputes, off          = "failing", "disputes", "off"
)

// Situation is what the caller knows of a vault and of the processes around it.
type Situation struct {
	Now       time.Time
	Witnesses cosign.Status
	Stamps    *stamping.Status  // nil if they cannot be read
	Anchors   *anchoring.Status // nil if they cannot be read
	// Writable says that the vault accepts writes, or would if it were opened for writing.
	Writable bool
	// Remote says that the report is for a client of a server. Otherwise it is for a command on the store's machine.
	Remote bool
	// Served says that writes have to go through a server. Cluster says that the store is one node's.
	Served, Cluster bool
	// Flags are added to the advised commands that work on the store, such as "--store DIR". They are quoted for a shell.
	Flags string
	// Faults say why the machine or the node takes no writes, in words that anyone may read.
	Faults []string

	// Only a server sets the remaining fields.
	Started  time.Time // of the process
	Follows  bool      // another node leads the vault
	Backups  recovery.Progress
	Vanished VanishedKeys
	Tasks    []Task

	Certificates []Certificate
	Grants       []Grant
	Eviction     *Attempts // nil if the server does not evict
	Provider     *Attempts // the fetches of the OIDC provider's keys; nil without a provider
	Edges        error     // why the list of the devices that may push cannot be loaded
	Peers        *Peers    // nil without a cluster
}

// Assess reports on a vault. It contacts nobody, and its cost does not grow with the log.
func Assess(v *vault.Vault, s Situation) *ledgerpb.Safeguards {
	policy, _ := v.Policy()
	a := &assessment{Situation: s, vault: v, status: v.Status(), point: recovery.ProgressOf(v), lastBackup: recovery.LastBackup(v)}
	a.mirror = a.status.Mirror != ""
	a.ring, a.ringErr = v.Keyring().Describe()
	a.unread = recovery.UnreadableNotes(v)
	if !s.Remote { // only a command on the store's machine can save the keys with the ledger
		var err error
		a.knowsRecoveryKey, err = recovery.KnowsKey(v)
		a.unread.KeyBackup = cmp.Or(a.unread.KeyBackup, err)
	}
	a.report = &ledgerpb.Safeguards{Closed: policy.Closed()}
	if b := a.lastBackup; b != nil {
		a.report.Backup = &ledgerpb.KnownBackup{Kind: b.Kind, Size: b.Size, Time: timeOf(b.Time)}
	}
	a.report.SigningKeys, a.report.DataKeys = a.signingKeys(), a.dataKeys()
	a.unsaveVanished()
	a.report.Attesters = slices.Concat(a.witnesses(), stamps(s.Stamps), anchors(s.Anchors))
	a.report.Lacks, a.report.Checks = a.lacks(), a.checks()
	return a.report
}

type assessment struct {
	Situation
	vault      *vault.Vault
	mirror     bool
	status     vault.Status
	point      recovery.Progress // as it is stored
	lastBackup *recovery.Backup
	ring       retention.Keyring
	ringErr    error
	unread     recovery.Unreadable
	report     *ledgerpb.Safeguards

	knowsRecoveryKey bool
}

func (a *assessment) signingKeys() string {
	switch here, isSaved := recovery.SigningKeys(a.vault); {
	case isSaved:
		return saved
	case here:
		return unsaved
	case a.mirror:
		return none
	}
	return elsewhere
}

func (a *assessment) dataKeys() string {
	ring := a.ring
	switch {
	case a.ringErr != nil: // the status warns of it
		return unsaved
	case ring.Files == 0:
		return none
	case ring.Unbacked == 0:
		return saved
	}
	// Between two rounds of a server's key backup, the newest keys are always unsaved.
	pause := pauseOf(a.point)
	for _, b := range ring.Backups {
		if b.Name == a.point.KeyBackup && b.Files > 0 && a.Served && a.Now.Sub(b.Time) < pause+time.Minute {
			return saved
		}
	}
	return unsaved
}

// witnesses names each as its key does, because that is the name under a checkpoint.
func (a *assessment) witnesses() (list []*ledgerpb.Attester) {
	keyNames := map[string]string{}
	if by := a.vault.View().Witnesses(); by.Any() {
		for _, w := range by.Quorum.Witnesses() {
			keyNames[w.Name] = w.Key.Name()
		}
	}
	for _, w := range a.Witnesses.Witnesses {
		one := &ledgerpb.Attester{Kind: witness, Name: cmp.Or(keyNames[w.Name], w.Name), Size: w.Size, Time: timeOf(w.Time)}
		for _, c := range a.Witnesses.Checkpoints {
			if slices.Contains(c.By, w.Name) {
				one.Size = max(one.Size, c.Size)
			}
		}
		if w.Disputes {
			one.Problem = disputes
		} else if w.Error != "" {
			one.Problem = failing
		}
		list = append(list, one)
	}
	return list
}

func stamps(st *stamping.Status) []*ledgerpb.Attester {
	if st == nil || st.Newest == nil && len(st.Settings.Authorities) == 0 {
		return nil
	}
	one := &ledgerpb.Attester{Kind: timestamp, Expires: timeOf(st.Expires)}
	if n := st.Newest; n != nil {
		one.Name, one.Size, one.Time = n.Authority, n.To, timeOf(n.Time)
	}
	if len(st.Settings.Authorities) == 0 {
		one.Problem = off
	} else if slices.ContainsFunc(st.Authorities, func(a stamping.AuthorityStatus) bool { return a.Error != "" }) {
		one.Problem = failing
	}
	return []*ledgerpb.Attester{one}
}

func anchors(st *anchoring.Status) []*ledgerpb.Attester {
	if st == nil || st.Newest == nil && st.Settings == nil {
		return nil
	}
	one, key := &ledgerpb.Attester{Kind: anchor}, ""
	if n := st.Newest; n != nil {
		key, one.Size, one.Time = n.Log.Key, n.Size, timeOf(n.Recorded)
	}
	if st.Settings == nil {
		one.Problem = off
	} else if key = cmp.Or(key, st.Settings.Key); st.Error != "" {
		one.Problem = failing
	}
	one.Name, _, _ = strings.Cut(key, "+")
	return []*ledgerpb.Attester{one}
}

func timeOf(t time.Time) *timestamppb.Timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t)
}
