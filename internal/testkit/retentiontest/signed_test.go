package retentiontest

import (
	"crypto/rand"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
)

func TestSignedChangeCanBeRepeated(t *testing.T) {
	t.Parallel()
	ctx, f := t.Context(), New(t, base.Options{})
	pair, err := proof.GenerateKey("counsel", proof.TypeEd25519, rand.Reader)
	f.Must(err)
	key, err := proof.NewMessageSigner(pair.SKey)
	f.Must(err)
	policy, number := f.Vault.Policy()
	policy.Actors = []record.PolicyActor{{Actor: "counsel", Keys: []string{pair.VKey}}}
	_, err = f.Vault.SetPolicy(ctx, policy, number)
	f.Must(err)
	by := retention.Change{Actor: "counsel", Reason: "the same words", Sign: key.SignRequest}
	for range 2 {
		_, err := retentionadmin.New(f.Vault).PlaceHold(ctx, "case-17", retention.Scope{Kind: retention.OfPrefix}, by)
		f.Must(err)
		_, err = retentionadmin.New(f.Vault).ReleaseHold(ctx, "case-17", nil, by)
		f.Must(err)
	}
	f.check()
}
