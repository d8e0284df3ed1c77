// Package othervaults tells whoever acts on a data subject in one vault which other vaults of the store have the subject.
//
// Each vault has its own pseudonyms, so each is asked by the subject's name. A vault that cannot be searched is reported,
// and never fails the request.
//
//	report, err := manager.Shred(ctx, request)
//	err = othervaults.Search{Vaults: store.Vaults, Open: store.Vault}.Annotate(ctx, "main", request.DataSubject, report, err)
package othervaults

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/server/reads"
)

// Search is the vaults of one store.
type Search struct {
	// Vaults may return names together with an error that says why there may be more.
	Vaults func(context.Context) ([]string, error)
	// Open returns [base.ErrDenied] for a vault that must not be named.
	Open func(ctx context.Context, name string) (*vault.Vault, error)
}

// holder is a vault with readable values of the subject.
type holder struct {
	name    string
	blocked []retention.KeyReport
}

func (h holder) warning(format string, args ...any) notice.Notice {
	n := notice.OtherVault.Sprintf("vault %q has readable values of the subject%s", h.name, fmt.Sprintf(format, args...))
	n.Vault = h.name
	return n
}

// Annotate adds warnings to the report of a shred in the vault own, and returns the shred's error. If that vault has
// nothing of the subject, there is no report, and the error gets the warnings.
func (s Search) Annotate(ctx context.Context, own, subject string, report *retention.Report, err error) error {
	if subject == "" || report == nil && !errors.Is(err, base.ErrNotFound) {
		return err
	}
	holders, doubts := s.find(ctx, own, subject)
	var blocked []retention.KeyReport
	advice := "; choose it with" // an export, which makes a dry run, passes the error on, and must not advise erasing
	if report != nil {
		blocked, advice = report.Blocked, "; if that is the same person, shred there too, with"
	}
	warnings := append(holderWarnings(holders, blocked, advice), notice.Unsearched.Each(doubts)...)
	if report != nil {
		report.Warnings, report.Elsewhere = append(report.Warnings, warnings...), len(warnings) > 0
	} else if len(warnings) > 0 {
		err = fmt.Errorf("%w; %w", err, notice.Join(warnings, "; "))
	}
	return err
}

// holderWarnings never advises erasing what a hold covers, or a person who is under a hold in any vault.
func holderWarnings(holders []holder, ownBlocked []retention.KeyReport, advice string) (warnings []notice.Notice) {
	everywhere := slices.Clone(ownBlocked)
	for _, h := range holders {
		everywhere = append(everywhere, h.blocked...)
	}
	onPerson := firstHold(everywhere, func(r retention.Rule) bool {
		s, _ := r.Scope.Dates()
		return s.Kind == retention.OfPseudonym
	})
	for _, h := range holders {
		switch own := firstHold(h.blocked, func(retention.Rule) bool { return true }); {
		case own != "":
			warnings = append(warnings, h.warning(", and its legal hold %q keeps some or all of them", own))
		case onPerson != "":
			warnings = append(warnings, h.warning("; the legal hold %q names this person in another vault, so consider placing it there too, with --vault %s", onPerson, h.name))
		default:
			warnings = append(warnings, h.warning("%s --vault %s", advice, h.name))
		}
	}
	return warnings
}

// firstHold returns the matter of the first hold that blocks a data key and is accepted, or "".
func firstHold(blocked []retention.KeyReport, accepts func(retention.Rule) bool) string {
	for _, key := range blocked {
		for _, rule := range key.Rules {
			if rule.Kind == retention.ByHold && accepts(rule) {
				return rule.Matter
			}
		}
	}
	return ""
}

// Holders returns the other vaults that have a subject. doubts say why there may be more, and name no vault that is hidden.
func (s Search) Holders(ctx context.Context, own, subject string) (names, doubts []string) {
	holders, doubts := s.find(ctx, own, subject)
	for _, h := range holders {
		names = append(names, h.name)
	}
	return names, doubts
}

// find returns the other vaults that have a subject, and a warning for each that was not searched.
func (s Search) find(ctx context.Context, own, subject string) (holders []holder, doubts []string) {
	names, err := s.Vaults(ctx)
	if err != nil {
		doubts = []string{fmt.Sprintf("other vaults were not searched for the subject: %v", err)}
	}
	hidden := false
	for _, name := range names {
		if _, isReadLedger := reads.Of(name); isReadLedger || name == own {
			continue
		}
		switch h, err := s.ask(ctx, name, subject); {
		case errors.Is(err, base.ErrDenied):
			hidden = true
		case err != nil:
			doubts = append(doubts, fmt.Sprintf("vault %q was not searched for the subject: %v", name, err))
		case h != nil:
			holders = append(holders, *h)
		}
	}
	if hidden {
		doubts = append(doubts, "vaults that you do not administer were not searched for the subject")
	}
	return holders, doubts
}

// ask returns nil if a vault has no readable value of a subject.
func (s Search) ask(ctx context.Context, name, subject string) (*holder, error) {
	v, err := s.Open(ctx, name)
	if err != nil {
		return nil, err
	}
	if has, err := retentionadmin.New(v).HasSubject(ctx, subject); err != nil || !has {
		return nil, err
	}
	switch report, err := retentionadmin.New(v).Shred(ctx, retention.ShredRequest{DataSubject: subject, DryRun: true}); {
	case errors.Is(err, base.ErrNotFound): // all its values are older than their binding
		return &holder{name: name}, nil
	case err != nil:
		return nil, err
	default:
		return &holder{name, report.Blocked}, nil
	}
}
