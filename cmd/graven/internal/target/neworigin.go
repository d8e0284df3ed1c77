package target

import (
	"context"
	"errors"
	"path/filepath"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/internal/client"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

func sameOrigin(a, b string) bool {
	name, _, _ := strings.Cut(a, "+")
	return strings.HasPrefix(b, name+"+")
}

// open makes the client, and fetches the newest checkpoint. If the log has left the origin of the saved key, the key of
// --vkey takes its place in o.
func (r *Remote) open(ctx context.Context, o *client.Options, wanted string) (err error) {
	if r.Client, err = client.New(*o); err == nil {
		r.Client.TranslateErrors(Answered)
		err = r.Client.Update(ctx)
	}
	if e, ended := errors.AsType[*proof.NewOriginError](err); ended && wanted != o.VKey && sameOrigin(wanted, e.LogKey) {
		o.VKey = wanted
		if err = r.open(ctx, o, wanted); err == nil && !r.App.JSON() {
			r.App.Talk("note: following the log to its new origin: %v. The old checkpoint is kept in %s.", e.Loss, cli.OneLine(filepath.Dir(o.State)))
		}
	}
	if err == nil && wanted != "" && !sameOrigin(wanted, o.VKey) { // an earlier command may have followed the log
		return r.refuseEnded(ctx, wanted)
	}
	return err
}

// refuseEnded returns an error if a key is of one of the log's earlier origins.
func (r *Remote) refuseEnded(ctx context.Context, vkey string) error {
	h, err := r.Client.Documents().Authority(ctx)
	if err != nil {
		return err
	}
	origin, _, _ := strings.Cut(vkey, "+")
	if loss := proof.LossOf(h.Predecessors, origin); loss != nil {
		return &proof.NewOriginError{Loss: *loss, LogKey: h.LogKey, Proven: true}
	}
	return nil
}

func (s storedDocuments) Predecessors(context.Context) ([]record.Predecessor, error) {
	return s.v.View().Authority().Predecessors(), nil
}

func (r remoteDocuments) Predecessors(ctx context.Context) ([]record.Predecessor, error) {
	h, err := r.docs.Authority(ctx)
	if err != nil {
		return nil, Answered(err)
	}
	return h.Predecessors, nil
}
