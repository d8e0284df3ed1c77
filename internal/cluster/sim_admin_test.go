package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/storage/fsx"
)

// administrator changes one vault's rules and keys while the clients write and the troubles go on. Each step goes to
// any node. It keeps what was acknowledged, for verify.
type administrator struct {
	lab    *lab
	random *rand.Rand
	vault  string
	counts map[string]int

	once      []string // keys under a write-once prefix that have their first value
	rotations int
	oldKeys   []string // verifier keys that were rotated away
	snapshots []vault.SnapshotInfo
	hasClass  bool
	held      []string // data subjects, which are also keys, values and matters
	secrets   secretDiary
}

// duties are what an administrator does. An error says that the duty was not finished.
var duties = []struct {
	name string
	do   func(a *administrator, name string) error
}{
	{"policy", (*administrator).makeWriteOnce},
	{"rotation", (*administrator).rotate},
	{"snapshot", (*administrator).snapshot},
	{"hold", (*administrator).hold},
	{"shred", (*administrator).shred},
}

func (a *administrator) live(stop func() bool) {
	for n := 0; !stop(); n++ {
		duty := duties[a.random.IntN(len(duties))]
		err := duty.do(a, fmt.Sprint(duty.name, n))
		if a.lab.note("--- %s %d: %v", duty.name, n, err); err == nil {
			a.counts[duty.name]++
		}
		time.Sleep(time.Duration(500+a.random.IntN(6000)) * time.Millisecond)
	}
}

// step calls do at one node, after a barrier. The answer of a process that has ended meanwhile is lost.
func (a *administrator) step(do func(ctx context.Context, v *vault.Vault) error) error {
	machines := a.lab.all()
	p := machines[a.random.IntN(len(machines))].now()
	if p == nil || !p.ice.pass(p.over) {
		return base.ErrBusy
	}
	ctx, cancel := context.WithTimeout(context.Background(), 4*time.Second)
	defer cancel()
	v, err := p.node.Load().Barrier(ctx, a.vault)
	if err == nil {
		err = do(ctx, v)
	}
	if p.ended.Load() {
		return base.ErrUnknown
	}
	return err
}

// steps does one step after the other, and tries each at up to three nodes.
func (a *administrator) steps(list ...func(ctx context.Context, v *vault.Vault) error) (err error) {
	for _, do := range list {
		for range 3 {
			if err = a.step(do); err == nil {
				break
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func putPlain(key, value string) func(ctx context.Context, v *vault.Vault) error {
	return func(ctx context.Context, v *vault.Vault) error {
		tx := &vault.Tx{Actor: "administrator", ID: key + value}
		tx.Put([]byte(key), vault.Bytes([]byte(value)), vault.PutOptions{})
		_, err := v.Commit(ctx, tx)
		return err
	}
}

func (a *administrator) makeWriteOnce(name string) error {
	key := name + "/key"
	if err := a.steps(func(ctx context.Context, v *vault.Vault) error {
		doc, number := v.Policy()
		doc.Once = slices.Compact(slices.Sorted(slices.Values(append(doc.Once, name+"/"))))
		_, err := v.SetPolicy(ctx, doc, number)
		return err
	}, putPlain(key, "first")); err != nil {
		return err
	}
	a.once = append(a.once, key)
	if old := a.once[a.random.IntN(len(a.once))]; a.step(putPlain(old, name)) == nil {
		a.lab.fail("the write-once key %s was overwritten", old)
	}
	return nil
}

func (a *administrator) rotate(string) error {
	var old string
	err := a.step(func(ctx context.Context, v *vault.Vault) error {
		old = v.VKeys()[0]
		_, err := v.Rotate(ctx)
		return err
	})
	if err == nil {
		a.rotations, a.oldKeys = a.rotations+1, append(a.oldKeys, old)
	}
	return err
}

func (a *administrator) snapshot(string) error {
	var made vault.SnapshotInfo
	err := a.step(func(ctx context.Context, v *vault.Vault) (err error) {
		made, err = v.Snapshot(ctx)
		return err
	})
	if err == nil {
		a.snapshots = append(a.snapshots, made)
	}
	return err
}

// secret writes an encrypted value.
func (a *administrator) secret(subject string) error {
	return a.steps(func(ctx context.Context, v *vault.Vault) (err error) {
		if !a.hasClass {
			err = setClass(ctx, v, "people", "none")
		}
		return err
	}, func(ctx context.Context, v *vault.Vault) error {
		a.hasClass = true
		_, err := putSecret(ctx, v, subject, subject, subject)
		return err
	})
}

func shredOf(subject string, report **retention.Report) func(ctx context.Context, v *vault.Vault) error {
	return func(ctx context.Context, v *vault.Vault) (err error) {
		*report, err = retentionadmin.New(v).Shred(ctx, retention.ShredRequest{DataSubject: subject, Change: officer})
		return err
	}
}

// hold places a legal hold on a new secret, and then tries to shred one that is held.
func (a *administrator) hold(subject string) error {
	if err := a.secret(subject); err != nil {
		return err
	}
	if err := a.step(func(ctx context.Context, v *vault.Vault) error {
		_, err := retentionadmin.New(v).PlaceHold(ctx, subject, retention.Scope{Kind: retention.OfDataSubject, Value: subject}, officer)
		return err
	}); err != nil {
		return err
	}
	a.held, a.secrets.kept = append(a.held, subject), append(a.secrets.kept, subject)
	var report *retention.Report
	subject = a.held[a.random.IntN(len(a.held))]
	err := a.step(shredOf(subject, &report))
	if err == nil && len(report.Shredded) > 0 {
		a.lab.fail("%s was shredded in spite of its hold", subject)
	}
	if errors.As(err, new(*retain.Breach)) {
		a.counts["shred under a hold"]++
	}
	return nil
}

func (a *administrator) shred(subject string) error {
	if err := a.secret(subject); err != nil {
		return err
	}
	var report *retention.Report
	if err := a.step(shredOf(subject, &report)); err != nil {
		return err
	}
	if len(report.Shredded) == 0 {
		a.lab.fail("the shred of %s has destroyed no key", subject)
	}
	for _, key := range report.Shredded {
		a.secrets.shredded = append(a.secrets.shredded, key.DataKey)
	}
	return nil
}

// verify requires that every node shows all that was acknowledged, once all is well again.
func (a *administrator) verify() error {
	for _, m := range a.lab.all() {
		if err := a.lab.insist(time.Minute, func(ctx context.Context) error {
			p := m.now()
			if p == nil {
				return errors.New("it is off")
			}
			v, err := p.node.Load().Barrier(ctx, a.vault)
			if err != nil {
				return err
			}
			return errors.Join(a.verifyRules(v), a.verifyKeys(m, v), a.verifySnapshots(ctx, v))
		}); err != nil {
			return fmt.Errorf("vault %s at node %d: %w", a.vault, m.member.ID, err)
		}
	}
	return nil
}

func (a *administrator) verifyRules(v *vault.Vault) (err error) {
	doc, _ := v.Policy()
	for _, key := range a.once {
		if got, readErr := read(v.View(), key); got != "first" || !slices.Contains(doc.Once, strings.TrimSuffix(key, "key")) {
			err = errors.Join(err, readErr, fmt.Errorf("the write-once key %s has %q, and the policy lists %q", key, got, doc.Once))
		}
	}
	for _, key := range a.secrets.kept {
		if got, readErr := read(v.View(), key); got != key {
			err = errors.Join(err, readErr, fmt.Errorf("the held value %s is %q", key, got))
		}
	}
	return err
}

// verifyKeys looks for keys that should have been destroyed, in all folders of a node that may hold keys.
func (a *administrator) verifyKeys(m *machine, v *vault.Vault) error {
	if _, number := v.Authority(); number < uint64(a.rotations) {
		return fmt.Errorf("authority %d is in force after %d rotations", number, a.rotations)
	}
	for name, text := range keyFiles(m.disk, ".") {
		for _, vkey := range a.oldKeys {
			if id := strings.SplitN(vkey, "+", 3); strings.Contains(text, "PRIVATE+KEY+"+id[0]+"+"+id[1]+"+") {
				return fmt.Errorf("%s still holds the signing key %s", name, id[1])
			}
		}
		for _, id := range a.secrets.shredded {
			if _, after, found := strings.Cut(text, "\n"+id+" "); found && !strings.HasPrefix(after, "shredded ") {
				return fmt.Errorf("%s still holds the shredded key %s", name, id)
			}
		}
	}
	return nil
}

// keyFiles reads the files below all folders that are called "keys".
func keyFiles(d fsx.Disk, folder string) map[string]string {
	if strings.HasSuffix(folder, "/keys") {
		return allFiles(d, folder)
	}
	files := map[string]string{}
	list, _ := d.ReadDir(folder) // a folder that has just been removed holds nothing
	for _, e := range list {
		if e.Dir {
			for name, text := range keyFiles(d, strings.TrimPrefix(folder+"/"+e.Name, "./")) {
				files[name] = text
			}
		}
	}
	return files
}

// verifySnapshots finds each snapshot, and verifies the newest.
func (a *administrator) verifySnapshots(ctx context.Context, v *vault.Vault) error {
	list, err := v.Snapshots()
	if err != nil || len(a.snapshots) == 0 {
		return err
	}
	for _, made := range a.snapshots {
		if !slices.ContainsFunc(list, func(s vault.SnapshotInfo) bool { return s.Number == made.Number && s.Manifest == made.Manifest }) {
			return fmt.Errorf("snapshot %d is not listed with its manifest", made.Number)
		}
	}
	report, err := check.VerifySnapshot(ctx, v, a.snapshots[len(a.snapshots)-1].Number, check.SnapshotOptions{})
	if err == nil && len(report.Findings) > 0 {
		err = fmt.Errorf("snapshot %d: %+v", report.Number, report.Findings)
	}
	return err
}

// signedInTime requires that no checkpoint was signed with a key after the record that replaced that key.
func signedInTime(v *vault.Vault, notes map[string]uint64) error {
	for note, size := range notes {
		var keys []proof.VKey
		for a := v.View().Authority(); ; a = a.Before {
			key, err := proof.ParseVKey(a.Vkeys[0])
			if err != nil {
				return err
			}
			if keys = append(keys, key); a.Seq < size {
				break
			}
		}
		if _, err := proof.OpenCheckpoint([]byte(note), keys...); err != nil {
			return fmt.Errorf("the checkpoint of size %d is not signed by the key in force there, or a later one: %w", size, err)
		}
	}
	return nil
}
