package audit

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"connectrpc.com/connect"

	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// A newer release's policy may change what retention facts mean. The retention watch stops before such a policy, so
// every round meets it again, and an upgraded auditor resumes there. All other checks go on, and their findings take
// precedence.

// knowsPolicy reads the policy that a record puts into force, if it is a policy record. The error matches
// [proof.ErrUnknownVersion] if a newer release wrote it.
func (r *round) knowsPolicy(ctx context.Context, g proof.GroupRecord) error {
	if !bytes.Contains(g.Line, []byte(`"kind":"policy"`)) {
		return nil
	}
	rec, err := record.Parse(g.Line)
	if err != nil {
		return nil // the watch reports it
	}
	if _, ok := rec.PolicyID(); !ok {
		return nil
	}
	_, err = r.retains(ctx, rec)
	// A public log serves no policies. The watch asks again if it needs one.
	if r.retention.Since == 0 && refusesPolicies(err) {
		return nil
	}
	return err
}

func refusesPolicies(err error) bool {
	switch connect.CodeOf(err) {
	case connect.CodePermissionDenied, connect.CodeUnauthenticated, connect.CodeNotFound:
		return true
	}
	return false
}

// unlessNewer stops the retention watch for this round if it has met a newer policy, and returns any other error.
func (r *round) unlessNewer(err error) error {
	if !errors.Is(err, proof.ErrUnknownVersion) {
		return err
	}
	r.retention.newer = fmt.Errorf("the retention rules and the new rules were not checked from record %d on: %w", r.retention.size, err)
	return nil
}

// isTooOld reports whether a server says that it cannot read its own data. The name is that of package errkind, which
// would link the engine.
func isTooOld(err error) bool {
	said, is := errors.AsType[*connect.Error](err)
	return is && said.Meta().Get("Graven-Error") == "not supported by this program"
}
