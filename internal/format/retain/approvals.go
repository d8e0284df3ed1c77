package retain

// An approval counts only for a hold, a rule or a data key that is older than the approval. The action replaces or ends
// that, and so uses the approval up without an op of its own. Its transaction is the same as without approvals, and a
// shred can take several.

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
)

// The facts of approvals.
const (
	ApproversKey   = Prefix + "approvers"
	ApprovalPrefix = Prefix + "approval/" // + kind/digest
)

// ApproveCommand begins the command with which a refusal for lack of an approval ends.
const ApproveCommand = "graven retention approve "

// NamedSubject begins a target that only that command accepts. It replaces the name with its pseudonym.
const NamedSubject = "data-subject/"

// ApprovalKey returns the key of an action's approval.
func ApprovalKey(a retention.Action) string {
	return ApprovalPrefix + string(a.Kind) + "/" + record.IDOf([]byte(a.To+"\n"+a.Target)).Hex()
}

// ShredAction returns the action that shreds the data keys of a subject.
func ShredAction(pseudonym string) retention.Action {
	return retention.Action{Kind: retention.ActionShred, Target: "subject/" + pseudonym}
}

// OverrideAction returns the action that gives a fact a note without a reason, or that deletes it if n is nil.
func OverrideAction(key string, n *Note) retention.Action {
	action := retention.Action{Kind: retention.ActionOverride, Target: strings.TrimPrefix(key, Prefix)}
	if n != nil {
		text, _ := n.Encode() // only a reason can be refused
		action.To = string(text)
	}
	return action
}

// CheckAction returns an error unless an action is well formed.
func CheckAction(a retention.Action) error {
	kind, rest, _ := strings.Cut(a.Target, "/")
	switch {
	case a.Kind.Check() != nil:
		return a.Kind.Check()
	case a == WriteOffAction(), a == RemovalAction():
		return nil
	case !utf8.ValidString(a.Target) || len(a.Target) > record.MaxKey:
	case a.Kind == retention.ActionShred && kind == "subject" && a.To == "":
		return retention.Scope{Kind: retention.OfPseudonym, Value: rest}.Check()
	case a.Kind == retention.ActionShred && kind == "destroy" && a.To == "":
		if _, _, ok := ParseDestroyKey(Prefix + a.Target); ok {
			return nil
		}
	case a.Kind == retention.ActionRelease && kind == "hold" && a.To == "":
		matter, _, _ := strings.Cut(rest, "/")
		return retention.CheckMatter(matter)
	case a.Kind == retention.ActionOverride && overridable(Prefix+a.Target):
		if n, err := ParseNote([]byte(a.To)); a.To == "" || err == nil && n.Reason == "" {
			return nil
		}
	}
	return fmt.Errorf("%s %.80q %.80q is not an action; copy it from the message that refuses the change", a.Kind, a.Target, a.To)
}

func overridable(key string) bool {
	return key == ApproversKey || key == LifecycleKey || slices.ContainsFunc([]string{ClassPrefix, BindPrefix, LockPrefix, EventPrefix}, func(prefix string) bool {
		return strings.HasPrefix(key, prefix)
	})
}

// ReadApprovers returns the setting at the end of a log, and its record.
func ReadApprovers(log Log) (retention.Approvers, uint64, error) {
	f, err := log.Fact(ApproversKey)
	if err != nil || !f.Live {
		return retention.Approvers{}, 0, err
	}
	n, err := NoteOf(log, f)
	return n.Approvers, f.Seq, err
}

// approvals finds those that an actor can use at a time.
type approvals struct {
	retention.Approvers
	log    Log
	since  uint64 // the record of the setting
	actor  string
	now    time.Time
	usable map[retention.Action]uint64 // the record of the approval, or 0
	listed map[encryption.KeyID]uint64 // the record that listed a data key under its subject

	writer  Writer // nil for a transaction that is in a log
	revoked string // an approver whose approval was found, but no longer counts
}

func readApprovals(log Log, actor string, now time.Time, writing bool) (a *approvals, err error) {
	a = &approvals{log: log, actor: actor, now: now, usable: map[retention.Action]uint64{}, listed: map[encryption.KeyID]uint64{}}
	if writing {
		a.writer, _ = log.(Writer)
	}
	a.Approvers, a.since, err = ReadApprovers(log)
	return a, err
}

func (a *approvals) required(kind retention.ActionKind) bool { return slices.Contains(a.Actions, kind) }

// allow reports whether an action is approved for something that record seq wrote.
func (a *approvals) allow(action retention.Action, seq uint64) (_ bool, err error) {
	if _, known := a.usable[action]; !known {
		a.usable[action], err = a.find(action)
	}
	return a.usable[action] > max(seq, a.since), err
}

func (a *approvals) find(action retention.Action) (uint64, error) {
	f, err := a.log.Fact(ApprovalKey(action))
	if err != nil || !f.Live || a.actor == "" {
		return 0, err
	}
	n, err := NoteOf(a.log, f)
	if err != nil || !a.now.Before(n.Until) {
		return 0, err
	}
	line, err := a.log.Line(f.Seq)
	if err != nil {
		return 0, err
	}
	var approver struct{ Actor string }
	if err := json.Unmarshal(line, &approver); err != nil || approver.Actor == a.actor {
		return 0, err
	}
	if a.writer == nil {
		return f.Seq, nil
	}
	if revoked, err := a.writer.Revoked(f.Seq, a.now); revoked || err != nil {
		a.revoked = approver.Actor
		return 0, err
	}
	return f.Seq, nil
}

// EndedApprovals returns the records of the approvals that have not expired but no longer count, because the approvers
// have changed or their author was revoked.
func EndedApprovals(log Log, now time.Time) (ended []uint64, err error) {
	const otherActor = "\x00" // no approver has this name
	a, err := readApprovals(log, otherActor, now, true)
	if err != nil {
		return nil, err
	}
	for f, err := range log.Facts(ApprovalPrefix) {
		var n Note
		if err == nil && f.Live {
			n, err = NoteOf(log, f)
		}
		if err != nil {
			return nil, err
		}
		if n.Action == nil || !now.Before(n.Until) {
			continue
		}
		switch counts, err := a.allow(*n.Action, 0); {
		case err != nil:
			return nil, err
		case !counts:
			ended = append(ended, f.Seq)
		}
	}
	return ended, nil
}

// allowShred reports whether a data key that nothing keeps may go. If its class has a period, that has ended.
// An upper limit may not have, so the caller asks [Reader.Outlived] before it refuses.
func (a *approvals) allowShred(classes Classes, key DataKey) (bool, error) {
	if c := classes.Get(key.Class); !a.required(retention.ActionShred) || c != nil && c.Expires() && !c.HasLimit() {
		return true, nil
	}
	if a.listed[key.ID] == 0 {
		for f, err := range a.log.Facts(SubjectPrefix + key.Pseudonym + "/" + key.Class + "/") {
			if err != nil {
				return false, err
			}
			listed, _, _ := ParseListing(f.Key) // the rule has judged it
			a.listed[listed.ID] = f.Seq
		}
	}
	return a.allow(ShredAction(key.Pseudonym), a.listed[key.ID])
}

// refusal returns the error for an action that is not approved.
func (a *approvals) refusal(action retention.Action) error {
	others := slices.DeleteFunc(slices.Clone(a.Actors), func(actor string) bool { return actor == a.actor })
	command := notice.Run(ApproveCommand+"%s %s", action.Kind, shellWord(action.Target))
	if action.To != "" {
		command = notice.Run("%s %s", command, shellWord(action.To))
	}
	ofBucket := Prefix+action.Target == LifecycleKey || strings.HasPrefix(action.Target, DefaultTarget)
	if ofBucket && a.writer != nil { // no command makes these changes, so none completes the message
		command = notice.Run("%s --vault %s", command, a.writer.VaultName())
	}
	if a.actor == "" || len(others) == 0 {
		return breach("this change requires an approval, so a named actor other than its approver must make it, after one of %q has run: %s", a.Actors, command).because(errreason.NeedsApproval)
	}
	if a.revoked != "" {
		return breach("this change requires a second actor's approval, and that of %q no longer counts, because a grant or key of theirs was revoked or has expired; "+
			"one of %q must first run: %s", a.revoked, others, command).because(errreason.NeedsApproval)
	}
	return breach("this change requires a second actor's approval that is neither used nor expired; one of %q must first run: %s", others, command).because(errreason.NeedsApproval)
}

func shellWord(text string) string {
	if strings.Trim(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_@:./-") == "" {
		return text
	}
	return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
}

// ShredApproved returns the [*Breach] for shredding the data keys of a subject without the approval that they require.
// The subject is empty for the keys of a former pseudonym, to which its name no longer leads.
func (s Classes) ShredApproved(log Log, subject string, keys []DataKey, actor string, now time.Time) error {
	a, err := readApprovals(log, actor, now, true)
	allowed := true
	for i := 0; i < len(keys) && allowed && err == nil; i++ {
		allowed, err = a.allowShred(s, keys[i])
	}
	if err != nil || allowed {
		return err
	}
	if subject == "" {
		return a.refusal(ShredAction(keys[0].Pseudonym))
	}
	return a.refusal(retention.Action{Kind: retention.ActionShred, Target: NamedSubject + subject})
}

// checkApprovalFields refuses the fields of approvals in the value of another fact.
func (n Note) checkApprovalFields(key string) error {
	if !n.Approvers.IsZero() && key != ApproversKey || n.Action != nil && !strings.HasPrefix(key, ApprovalPrefix) {
		return errors.New("it has a field of approvals")
	}
	return nil
}
