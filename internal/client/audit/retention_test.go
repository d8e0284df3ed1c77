package audit_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/client/audit"
	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/local"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/server"
	"graven/internal/testkit/forgetest"
	"graven/internal/testkit/tally"
)

const auditorToken = "the-token-of-an-auditor"

var officer = retention.Change{Actor: "officer", Reason: "a test", Future: true}

// keeping is a ledger with an honest history of retention.
type keeping struct {
	*ledger
	keys map[string]retain.DataKey // by the key of a value
}

func (l *ledger) setClass(name, keep string) {
	class := retention.Class{Name: name, Keep: must(retention.ParsePeriod(keep)), Mode: retention.Compliance, Encrypt: true}
	must(retentionadmin.New(l.vault).SetClass(l.t.Context(), class, officer))
}

func (l *ledger) putIn(class, subject string, keys ...string) {
	tx := &vault.Tx{Actor: "alice", Class: class, DataSubject: subject}
	for _, key := range keys {
		tx.Put([]byte(key), vault.Bytes([]byte("the value of "+key)), vault.PutOptions{})
	}
	must(l.vault.Commit(l.t.Context(), tx))
}

// newKeeping writes a value under a period, one under a hold, and some that are shredded. The held value is two versions
// of its marker back, and in another bundle than the end of the log.
func newKeeping(t *testing.T) keeping {
	l, ctx := newLedger(t), t.Context()
	must(server.Grant{Credential: server.TokenCredential(auditorToken), Actor: "auditor", Roles: []string{"audit"}}.Put(ctx, l.vault, retention.Change{Actor: "alice"}))
	l.setClass("trades", "6y")
	l.setClass("people", "0s")
	admin := disposal.RetentionOf(l.vault)
	must(admin.PlaceHold(ctx, "case-17", retention.Scope{Kind: retention.OfPrefix, Value: "held/"}, officer))
	must(admin.PlaceHold(ctx, "case-18", retention.Scope{Kind: retention.OfKey, Value: "gone/1"}, officer))
	must(admin.Extend(ctx, retention.Scope{Kind: retention.OfKey, Value: "trade/1"}, time.Now().Add(time.Hour), officer))
	l.putIn("trades", "", "trade/1")
	l.putIn("people", "carol", "held/1")
	l.putIn("people", "dave", "gone/1")
	l.putIn("people", "dave", numbered("gone/many/", 60)...)
	l.putIn("people", "erin", "free/1")
	for range 2 {
		for range 64 {
			l.put("filler")
		}
		l.putIn("people", "carol", "other/1")
	}
	k := keeping{l, map[string]retain.DataKey{}}
	for _, key := range []string{"trade/1", "held/1", "gone/1", "free/1"} {
		v := must(admin.Show(ctx, []byte(key)))[0]
		k.keys[key] = retain.DataKey{ID: must(encryption.ParseKeyID(v.DataKey)), Class: v.Class, Pseudonym: cmp.Or(v.Pseudonym, retain.NoSubject)}
	}
	must(admin.ReleaseHold(ctx, "case-18", nil, officer))
	must(admin.Shred(ctx, retention.ShredRequest{DataSubject: "dave", Change: officer}))
	return k
}

func (l *ledger) forgeIn(f forgetest.Forgery) uint64 {
	do(l.store.Close())
	seq := forgetest.ForgeIn(l.t, l.dir, f)
	l.serve(must(local.Open(l.t.Context(), l.dir, base.Options{})))
	return seq
}

func noted(key string, n retain.Note) forgetest.Write {
	return forgetest.Write{Key: key, Value: new(string(must(n.Encode())))}
}

func facts(writes ...forgetest.Write) forgetest.Forgery {
	return forgetest.Forgery{Space: record.SpaceSystem, Writes: writes}
}

func (k keeping) shred(key string) forgetest.Forgery {
	b := k.keys[key]
	return facts(noted(retain.ErasureKey, retain.Note{}), forgetest.Write{Key: retain.ShredPrefix + b.ID.String(), Value: new("")}, forgetest.Write{Key: b.Marker()})
}

func value(class, enc string) forgetest.Forgery {
	return forgetest.Forgery{Space: record.SpaceUser, Class: class, Enc: enc, Writes: []forgetest.Write{{Key: "forged", Value: new(strings.Repeat("x", 100))}}}
}

func auditorOf(t *testing.T, s *site, l *ledger, depth audit.Depth) audit.Options {
	o := s.options(t, l.vkey, depth)
	o.Token = auditorToken
	return o
}

// copyOf returns options with a copy of the auditor's folder.
func copyOf(t *testing.T, o audit.Options) audit.Options {
	from := os.DirFS(o.Dir)
	o.Dir = t.TempDir()
	do(os.CopyFS(o.Dir, from))
	return o
}

// TestForgedRetention: each breach, forged with the real key, is found by the audit, by check and by a mirror. What the
// rule allows passes them all, which shows that the history is honest and the forgeries are sound.
func TestForgedRetention(t *testing.T) {
	tally.FromCI(t)
	k := newKeeping(t)
	shorter := retention.Class{Name: "trades", Keep: must(retention.ParsePeriod("1d")), Mode: retention.Compliance, Encrypt: true}
	hold := forgetest.Write{Key: retain.HoldKey("case-17", retention.Scope{Kind: retention.OfPrefix, Value: "held/"})}
	k.judge(t, []forged{
		{"shred what is free", k.shred("free/1"), ""},
		{"shred under a period", k.shred("trade/1"), `class "trades" keeps values in compliance mode for 6 years`},
		{"shred under a hold", k.shred("held/1"), `the legal hold "case-17" covers prefix "held/"`},
		{"shorten a class", facts(noted(retain.ClassPrefix+"trades", retain.Note{Class: &shorter}), noted(retain.OverrideKey, retain.Note{Reason: "why not"})), "nobody can make this change"},
		{"store plaintext", value("trades", ""), `is not encrypted, but class "trades" requires that`},
		{"use a key far from its marker", value("trades", k.keys["trade/1"].ID.Name()), "is used without a marker"},
		{"use a shredded key", value("people", k.keys["gone/1"].ID.Name()), "shredded it"},
		{"release without a record", facts(hold), "it is deleted without a release"},
		{"release without a reason", facts(hold, noted(retain.ReleasePrefix+"case-17", retain.Note{})), "require a reason"},
	})
}

// forged is a transaction with a part of the message about its breach, which is empty if the rule allows it.
type forged struct {
	name    string
	forgery forgetest.Forgery
	breach  string
}

// judge adds each transaction to a copy of the ledger, and shows that to the audit, to check and to a mirror.
func (k keeping) judge(t *testing.T, cases []forged) {
	k.judgeBy(t, "the retention rules forbid it", cases)
}

// judgeBy is judge for a rule whose findings begin with some words.
func (k keeping) judgeBy(t *testing.T, words string, cases []forged) {
	s := newSite(t, k)
	audited := []audit.Options{auditorOf(t, s, k.ledger, audit.Replay), auditorOf(t, s, k.ledger, audit.Transitions)}
	for _, o := range audited {
		passes(t, o)
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			reports := func(who string, err error) {
				t.Helper()
				if (err != nil) != (c.breach != "") || err != nil && !strings.Contains(err.Error(), c.breach) {
					t.Errorf("%s: %v, expected %q", who, err, c.breach)
				}
			}
			l := k.twin()
			seq := l.forgeIn(c.forgery)
			s.show(l)
			for _, o := range audited {
				if o = copyOf(t, o); c.breach == "" {
					passes(t, o)
				} else {
					reports("audit", finds(t, o, audit.Unsound, fmt.Sprintf("record %d: %s", seq, words)))
				}
			}
			var found error
			if r := must(check.Run(t.Context(), l.store, "main", check.Options{})); r.Damaged() {
				found = fmt.Errorf("%v", r.Findings)
			}
			reports("check", found)

			mirrors := must(local.OpenForSync(t.Context(), t.TempDir(), base.Options{}))
			defer mirrors.Close()
			_, err := delta.Sync(t.Context(), delta.SourceOf(l.vault), delta.NewMirror(mirrors, "main", delta.Options{VKey: l.vkey}))
			reports("sync", err)
		})
	}
}

// The ciphertext is checked without a key, also after a shred. A shred does not excuse a server that has lost it.
func TestEncryptedValues(t *testing.T) {
	l := newLedger(t)
	l.setClass("people", "none")
	l.putIn("people", "dave", "a")
	l.putIn("people", "dave", numbered("many/", 60)...)
	shred := must(retentionadmin.New(l.vault).Shred(t.Context(), retention.ShredRequest{DataSubject: "dave", Change: officer})).Shredded[0]
	s := newSite(t, l)
	o := s.options(t, l.vkey, audit.Replay)
	o.Values = audit.AllValues
	if r := passes(t, o); r.Values < 61 || r.Withheld != 0 {
		t.Errorf("%d values were read and %d withheld, expected at least 61 and none", r.Values, r.Withheld)
	}
	many := fmt.Sprintf("/records/main/%d/", must(l.vault.View().Get([]byte("many/0"))).Seq)
	s.show(editing(l, many, func(b []byte) { b[len(b)-1] ^= 1 }))
	finds(t, copyOf(t, o), audit.Altered, `key "many/0"`)
	s.show(except(l, many, erasedBy(retention.ErasedError{Seq: shred.Seq, DataKey: shred.DataKey})))
	finds(t, o, audit.Lost, "a shred does not remove")
}

func erasedBy(claim retention.ErasedError) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusGone)
		_ = json.NewEncoder(w).Encode(map[string]any{"code": "failed_precondition", "message": "erased", "reason": "erased", "erased": claim})
	}
}

func remove(o audit.Options, pattern string) {
	names := kept(o, pattern)
	if len(names) == 0 {
		panic("the auditor's folder has no " + pattern)
	}
	for _, name := range names {
		do(os.RemoveAll(name))
	}
}

// Whatever happens to the auditor's derived files, it passes the honest records and finds the breach.
func TestFactsAreRebuilt(t *testing.T) {
	k := newKeeping(t)
	s := newSite(t, k)
	audited := auditorOf(t, s, k.ledger, audit.Replay)
	passes(t, audited)
	older := copyOf(t, audited)
	k.putIn("people", "carol", "other/2")
	passes(t, audited)
	seq := k.forgeIn(k.shred("held/1"))
	s.show(k)

	restore := func(o audit.Options, name string) {
		remove(o, name)
		from := kept(older, name)[0]
		to := filepath.Join(filepath.Dir(kept(o, "audit.json")[0]), name)
		if name == "facts" {
			do(os.CopyFS(to, os.DirFS(from)))
		} else {
			do(os.WriteFile(to, must(os.ReadFile(from)), 0o600))
		}
	}
	for name, harm := range map[string]func(audit.Options){
		"a folder of 0.1.0":        func(o audit.Options) { remove(o, "tables.json"); remove(o, "facts") },
		"no facts":                 func(o audit.Options) { remove(o, "facts") },
		"no tables.json":           func(o audit.Options) { remove(o, "tables.json") },
		"a crash before the facts": func(o audit.Options) { restore(o, "tables.json"); restore(o, "facts") },
		"a crash after the facts":  func(o audit.Options) { restore(o, "tables.json") },
		"a crash before the state": func(o audit.Options) { remove(o, "state") },
		"a damaged page": func(o audit.Options) {
			for _, name := range kept(o, "facts/*.pages") {
				b := must(os.ReadFile(name))
				for i := range b {
					if strings.HasPrefix(string(b[i:]), "retention/") {
						b[i] ^= 1
					}
				}
				do(os.Remove(name))
				do(os.WriteFile(name, b, 0o600))
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			o := copyOf(t, audited)
			harm(o)
			finds(t, o, audit.Unsound, fmt.Sprintf("record %d: the retention rules forbid it", seq))
		})
	}
}

// A server that withholds a policy or a fact gets no round that ends well.
func TestWithheldRetention(t *testing.T) {
	l := newLedger(t)
	l.setClass("trades", "6y")
	l.putIn("trades", "", "trade/1")
	l.forgeIn(value("trades", ""))
	s := newSite(t, l)
	o := s.options(t, l.vkey, audit.Replay)
	for _, path := range []string{"/policy", "/records/main/3/"} {
		s.show(except(l, path, func(w http.ResponseWriter, _ *http.Request) {
			refuseAsServer(w, "permission_denied", http.StatusForbidden)
		}))
		stops(t, o, audit.ErrDenied)
	}
	s.show(editing(l, "/policy", func(b []byte) { copy(b, strings.ReplaceAll(string(b), retain.Feature, "retention/0")) }))
	finds(t, s.options(t, l.vkey, audit.Replay), audit.Altered, "the policy received for record 2")
	s.show(l)
	finds(t, o, audit.Unsound, "is not encrypted")
}

// Without the feature only policies are asked for and nothing is stored, and keys under retention/ and enc mean nothing.
func TestWithoutRetention(t *testing.T) {
	l := newLedger(t)
	policy, number := l.vault.Policy()
	policy.Classes = append(slices.Clone(policy.Classes), "other")
	must(l.vault.SetPolicy(t.Context(), policy, number))
	l.put("retention/class/a")
	var asked atomic.Int64
	counting := func() http.Handler {
		return except(l, "/records/", func(w http.ResponseWriter, r *http.Request) {
			asked.Add(1)
			l.ServeHTTP(w, r)
		})
	}
	s := newSite(t, counting())
	o := s.options(t, l.vkey, audit.Replay)
	if passes(t, o); asked.Swap(0) != 1 {
		t.Error("expected one request, for the features of the new policy")
	}
	l.forgeIn(facts(forgetest.Write{Key: retain.ShredPrefix + "nonsense", Value: new("anything")}))
	l.forgeIn(value("", "something"))
	if passes(t, o); asked.Load() != 2 || len(kept(o, "facts")) > 0 {
		t.Errorf("%d requests, expected one for each policy; stored: %q", asked.Load(), kept(o, "facts"))
	}
}

// policies adds policy records with the given features to a log, and their documents to docs.
func policies(f *forger, docs map[string][]byte, features ...string) {
	for _, feature := range features {
		doc := must((&record.Policy{Features: []string{feature}, Classes: []string{"main"}}).Append(nil))
		docs[fmt.Sprintf("/records/main/%d/policy", f.tree.Size())] = doc
		f.add(&record.Document{Kind: record.KindPolicy, Number: uint64(len(docs) - 1), Doc: record.IDOf(doc), Sigs: []record.Sig{{Key: "a+00000000", Sig: make([]byte, 64)}}})
		f.commit(nil)
	}
}

// No vault writes these policies, so the log is written by hand.
func TestPoliciesHideNothing(t *testing.T) {
	encrypted := cheat{op: func(op *record.Op) { op.Enc = "something" }}
	fact := cheat{op: func(op *record.Op) { op.Space = record.SpaceSystem }}
	for breach, write := range map[string]func(*forger, map[string][]byte){
		"cannot be an encrypted value": func(f *forger, docs map[string][]byte) {
			policies(f, docs, retain.Feature, "tx/1")
			f.group(encrypted, "a")
		},
		"switches retention on, although record 2": func(f *forger, docs map[string][]byte) {
			f.group(fact, retain.ClassPrefix+"a")
			policies(f, docs, retain.Feature)
		},
	} {
		f, docs := newForger("main"), map[string][]byte{"/records/main/0/policy": forgedPolicy}
		write(f, docs)
		s := newSite(t, except(f.handler(), "/policy", func(w http.ResponseWriter, r *http.Request) { _, _ = w.Write(docs[r.URL.Path]) }))
		finds(t, s.options(t, f.signer.VKey(), audit.Replay), audit.Unsound, breach)
	}
}
