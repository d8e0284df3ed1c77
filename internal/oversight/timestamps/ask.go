package timestamps

import (
	"context"
	"crypto"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/proof/tsa"
	"graven/internal/format/record/stamping"
)

// Try asks each authority of some settings for a token over random bytes, and returns those that give no valid one. It
// writes nothing.
func (s *Stamper) Try(ctx context.Context, settings stamping.Settings) (failures []stamping.Failure, err error) {
	if err := settings.Check(); err != nil {
		return nil, fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	for i := range settings.Authorities {
		digest := sha256.Sum256([]byte(rand.Text()))
		token, chain, err := s.token(ctx, &settings, i, crypto.SHA256, digest[:])
		if err == nil {
			_, _, err = s.revocations(ctx, chain, token.Time)
		}
		if err != nil {
			failures = append(failures, stamping.Failure{URL: settings.Authorities[i].URL, Error: err.Error()})
		}
	}
	return failures, ctx.Err()
}

// renewing describes the evidence that a token renews. It is zero for an initial stamp.
type renewing struct{ newest, expires time.Time }

// check refuses a token that would spoil that evidence, because verifiers rely on the newest token alone.
func (r renewing) check(token *tsa.Token, chain tsa.Chain) error {
	switch expires := chain.Expires(); {
	case token.Time.Before(r.newest):
		return fmt.Errorf("its token is dated %s, before a stamp of %s that it would renew", timeText(token.Time), timeText(r.newest))
	case expires.Before(r.expires) && expires.Sub(token.Time) < stamping.ExpiryNotice:
		return fmt.Errorf("its certificate expires at %s, so it would shorten the life of evidence that is valid until %s", timeText(expires), timeText(r.expires))
	}
	return nil
}

// ask completes a seal with the first valid token for a root.
func (s *Stamper) ask(ctx context.Context, settings *stamping.Settings, made *seal, root []byte, old renewing, report *stamping.Report) error {
	var reasons []string
	for i, a := range settings.Authorities {
		token, chain, err := s.token(ctx, settings, i, made.hash(), root)
		if err == nil {
			err = old.check(token, chain)
		}
		var warnings []notice.Notice
		if err == nil {
			made.CRLs, warnings, err = s.revocations(ctx, chain, token.Time)
		}
		if err == nil {
			for _, text := range warnings {
				report.Warnings = notice.Add(report.Warnings, text)
			}
			made.Token, made.Time, made.Expires, made.URL, made.Authority = token.DER, token.Time, chain.Expires().UTC(), a.URL, chain.Name()
			return nil
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if failure := (stamping.Failure{URL: a.URL, Error: err.Error()}); !slices.Contains(report.Failures, failure) {
			report.Failures = append(report.Failures, failure)
		}
		reasons = append(reasons, a.URL+": "+err.Error())
	}
	return fmt.Errorf("%w: %s", stamping.ErrUnavailable, strings.Join(reasons, "; "))
}

// token asks one authority, and verifies its answer.
func (s *Stamper) token(ctx context.Context, settings *stamping.Settings, authority int, h crypto.Hash, digest []byte) (*tsa.Token, tsa.Chain, error) {
	a := &settings.Authorities[authority]
	roots, err := a.Certificates()
	if err != nil {
		return nil, nil, err
	}
	policy, err := a.PolicyID()
	if err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, s.options.Timeout)
	defer cancel()
	token, err := tsa.Request(ctx, s.options.Client, a.URL, tsa.Query{Hash: h, Digest: digest, Policy: policy})
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("it did not answer within %v", s.options.Timeout)
	}
	if err != nil {
		return nil, nil, err
	}
	chain, err := token.Verify(roots, token.Time)
	if err != nil {
		return nil, nil, err
	}
	if limit, limited := settings.MaxSkew(); limited {
		if token.Accuracy > limit {
			return nil, nil, fmt.Errorf("its token is accurate only to %v, which is more than the allowed skew of %v", token.Accuracy, limit)
		}
		if now := s.options.Now(); now.Sub(token.Time).Abs() > limit {
			return nil, nil, fmt.Errorf("its token is dated %s, but this host's clock shows %s; one of them is wrong by more than the allowed skew of %v",
				timeText(token.Time), timeText(now), limit)
		}
	}
	return token, chain, nil
}

func timeText(t time.Time) string { return t.UTC().Format(time.RFC3339) }
