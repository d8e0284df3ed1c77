package retentiontest_test

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"reflect"
	"regexp"
	"slices"
	"testing"
	"time"

	"filippo.io/age"

	"graven/internal/copy/indir"
	"graven/internal/copy/keybackup"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/storage/fsx"
	"graven/internal/storage/fsx/osfs"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/tally"
)

const ages = 4

// agedKey is the model of a data key: a subject has one in each class, until it is shredded.
type agedKey struct {
	class, id      string
	made, shredded int // ages; shredded is beyond the last for a key that stays
}

// state is what a restore must find with a ledger and a key backup of two ages.
func (k *agedKey) state(ledger, keys int) retention.KeyState {
	switch {
	case k.shredded <= ledger:
		return retention.KeyErased
	case k.shredded <= keys:
		return retention.KeyErasedLater
	case k.made > keys:
		return retention.KeyMissing
	}
	return retention.KeyReadable
}

type agedValue struct {
	name string
	seq  uint64
	age  int
	key  *agedKey
}

// agedHistory is a vault with backups at the end of each age.
type agedHistory struct {
	*retentiontest.Fixture
	recovery   *age.X25519Identity // nil for plain backups of the keyring
	values     []agedValue
	ledgers    []fsx.Disk
	keyBackups []string
}

func TestRestoreWithBackupsOfAnyTwoAges(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	for seed := range tally.Seeds(uint64(tally.Cases(1, 1, 30))) {
		for _, encrypted := range []bool{false, true} {
			t.Run(fmt.Sprintf("seed %d, recovery key %v", seed, encrypted), func(t *testing.T) {
				t.Parallel()
				h := &agedHistory{Fixture: retentiontest.New(t, base.Options{})}
				if encrypted {
					var err error
					h.recovery, err = age.GenerateX25519Identity()
					h.Must(err)
				}
				h.write(rand.New(rand.NewPCG(seed, 56)))
				for pair := range ages * ages {
					ledger, keys := pair/ages, pair%ages
					r := h.Restored(h.ledgers[ledger])
					h.restoreKeys(r.Vault, h.keyBackups[keys])
					h.compare(r.Vault, ledger, keys)
					r.Adopt()
					h.compare(r.Vault, ledger, keys)
					for _, target := range slices.Compact([]int{keys, ages - 1}) {
						h.backUpAgain(r.Vault, ledger, keys, target)
					}
					h.Must(r.Store.Close())
				}
			})
		}
	}
}

// write shreds a subject in every age but the first, and adds one in each, so that all states occur.
func (h *agedHistory) write(random *rand.Rand) {
	classes, current, place := []string{"deals", "people"}, map[[2]string]*agedKey{}, h.T.TempDir()
	for _, class := range classes {
		_, err := retentionadmin.New(h.Vault).SetClass(h.T.Context(), retention.Class{Name: class, Mode: retention.Governance, Encrypt: true}, retentiontest.By)
		h.Must(err)
	}
	var subjects []string
	for now := range ages {
		h.Clock.Pass(time.Minute) // the keys of a subject are ordered by time
		if now > 0 {
			subject := subjects[random.IntN(len(subjects))]
			_, err := retentionadmin.New(h.Vault).Shred(h.T.Context(), retention.ShredRequest{DataSubject: subject, Change: retentiontest.By})
			h.Must(err)
			for of, key := range current {
				if of[0] == subject {
					key.shredded = now
					delete(current, of)
				}
			}
		}
		for _, n := range []int{random.IntN(3), random.IntN(3), random.IntN(3), random.IntN(3), 3 + now} {
			name, of := fmt.Sprintf("v%02d", len(h.values)), [2]string{fmt.Sprint("s", n), classes[random.IntN(2)]}
			seq := h.Put(name, []byte(name), of[1], of[0])
			if current[of] == nil {
				versions, err := retentionadmin.New(h.Vault).Show(h.T.Context(), []byte(name))
				h.Must(err)
				current[of] = &agedKey{of[1], versions[0].DataKey, now, ages}
			}
			h.values, subjects = append(h.values, agedValue{name, seq, now, current[of]}), append(subjects, of[0])
		}
		h.ledgers = append(h.ledgers, h.Backup()) // it reopens the vault, so no key is made before its age
		h.Must(h.saveKeys(h.Vault, place))
		h.keyBackups = append(h.keyBackups, h.copyOf(place))
	}
}

func (h *agedHistory) copyOf(dir string) string {
	to := h.T.TempDir()
	h.Must(os.CopyFS(to, os.DirFS(dir)))
	return to
}

func (h *agedHistory) place(dir string) keybackup.Place {
	place, err := keybackup.Open(dir, nil)
	h.Must(err)
	return place
}

func (h *agedHistory) saveKeys(v *vault.Vault, dir string) error {
	if h.recovery == nil {
		_, err := retentiontest.CopyKeyringTo(h.T.Context(), v, dir)
		return err
	}
	to, err := keybackup.ParseRecipients([]byte(h.recovery.Recipient().String()))
	h.Must(err)
	_, err = keybackup.Save(h.T.Context(), v, h.place(dir), to)
	return err
}

func (h *agedHistory) restoreKeys(v *vault.Vault, dir string) {
	if h.recovery == nil {
		_, err := indir.RestoreKeyring(h.T.Context(), v, dir)
		h.Must(err)
		return
	}
	ids, err := keybackup.ParseIdentities([]byte(h.recovery.String()))
	h.Must(err)
	_, err = keybackup.Restore(h.T.Context(), v, h.place(dir), ids)
	h.Must(err)
}

// compare checks every read, the inventory and the status against the model.
func (h *agedHistory) compare(v *vault.Vault, ledger, keys int) {
	want := &retention.Inventory{Seq: v.View().Seq(), PseudonymKey: retention.KeyReadable, ValuesCounted: true}
	refusals := map[retention.KeyState]error{retention.KeyErased: retention.ErrErased, retention.KeyErasedLater: retention.ErrErased, retention.KeyMissing: retention.ErrNoKey}
	counted := map[*agedKey]bool{}
	for _, value := range h.values {
		if value.age > ledger {
			break
		}
		state := value.key.state(ledger, keys)
		if got, err := retentiontest.Get(v.View(), value.name); !errors.Is(err, refusals[state]) || err == nil && string(got) != value.name {
			h.T.Errorf("ledger %d, keys %d: %s is %s, but a read gives %q, %v", ledger, keys, value.name, state, got, err)
		}
		c := want.Of(state)
		if c.Values++; !counted[value.key] {
			counted[value.key] = true
			c.DataKeys++
		}
		if state != retention.KeyReadable {
			c.First, c.Keys = cmp.Or(c.First, value.seq), append(c.Keys, value.name)
			c.Classes = slices.Compact(slices.Sorted(slices.Values(append(c.Classes, value.key.class))))
		}
	}
	if got, err := retentionadmin.New(v).DecryptAll(h.T.Context()); !reflect.DeepEqual(got, want) {
		h.T.Errorf("ledger %d, keys %d: the inventory is\n%+v, %v; expected\n%+v", ledger, keys, got, err, want)
	}
	lacking := "0"
	if found := regexp.MustCompile(`lacks (\d+) of the data keys`).FindStringSubmatch(fmt.Sprint(check.Warnings(v))); found != nil {
		lacking = found[1]
	}
	if lacking != fmt.Sprint(want.Missing.DataKeys) {
		h.T.Errorf("ledger %d, keys %d: %d keys are missing, but the status says %q", ledger, keys, want.Missing.DataKeys, check.Warnings(v))
	}
}

// backUpAgain saves a restored vault's keys over the key backup of an age. No shredded key may return, and no other may vanish.
func (h *agedHistory) backUpAgain(v *vault.Vault, ledger, keys, target int) {
	dir := h.copyOf(h.keyBackups[target])
	err := h.saveKeys(v, dir)
	refused := target > keys && errors.Is(err, base.ErrConflict)
	if err != nil && !refused && (ledger <= keys || !errors.Is(err, retention.ErrNoKey)) {
		h.T.Errorf("ledger %d, keys %d: the backup over that of age %d: %v", ledger, keys, target, err)
	}
	disk, err := osfs.Open(dir)
	h.Must(err)
	defer disk.Close()
	var text []byte
	for _, file := range retentiontest.Files(h.T, disk) {
		text = append(text, file...)
	}
	for _, value := range h.values {
		k := value.key
		has := bytes.Count(text, []byte(k.id+" ")) > bytes.Count(text, []byte(k.id+" shredded "))
		if has != (k.state(ledger, target) == retention.KeyReadable) {
			h.T.Errorf("ledger %d, keys %d: the backup of age %d has the key %+v afterwards: %v", ledger, keys, target, *k, has)
		}
	}
}
