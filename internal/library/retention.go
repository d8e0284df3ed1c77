package library

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"time"

	"graven/internal/format/errvalue"
	"graven/internal/format/record/retention"
)

// Retention administers the retention classes, legal holds and erasure of one vault. It is safe for concurrent use.
type Retention struct {
	retention.Manager
	retention.Binder
	retention.Disposer
}

// Administrator is what a library's [Retention] is made of.
type Administrator interface {
	retention.Manager
	retention.Binder
	retention.Disposer
}

// RetentionOf returns the methods that programs use.
func RetentionOf(a Administrator) *Retention {
	checked := plainTables{a}
	return &Retention{checked, checked, checked}
}

// plainTables refuses a rule for a table that need not exist, if SQL may store that table under another name. The rule
// would cover nothing. These packages cannot read names as SQL does, because they do not contain its parser.
type plainTables struct{ Administrator }

var plainName = regexp.MustCompile(`^[^A-Z"\s.]+(\.[^A-Z"\s.]+)?$`)

func checkTable(s retention.Scope, mayBeMissing bool) error {
	s, _ = s.Dates()
	if !mayBeMissing || s.Kind != retention.OfTable || plainName.MatchString(s.Value) && !strings.HasPrefix(s.Value, "public.") {
		return nil
	}
	return fmt.Errorf("%w: SQL may store the table %q under another name; write it in lower case, without quotes and without the schema public, "+
		"or use the command if the name needs quotes", errvalue.ErrInvalid, s.Value)
}

func (p plainTables) Bind(ctx context.Context, b retention.Binding, by retention.Change) (uint64, error) {
	if err := checkTable(b.Scope, true); err != nil {
		return 0, err
	}
	return p.Administrator.Bind(ctx, b, by)
}

func (p plainTables) PlaceHold(ctx context.Context, matter string, s retention.Scope, by retention.Change) (uint64, error) {
	if err := checkTable(s, by.Future); err != nil {
		return 0, err
	}
	return p.Administrator.PlaceHold(ctx, matter, s, by)
}

func (p plainTables) Extend(ctx context.Context, s retention.Scope, until time.Time, by retention.Change) (uint64, error) {
	if err := checkTable(s, by.Future); err != nil {
		return 0, err
	}
	return p.Administrator.Extend(ctx, s, until, by)
}

func (p plainTables) Event(ctx context.Context, s retention.Scope, by retention.Change) (uint64, error) {
	if err := checkTable(s, by.Future); err != nil {
		return 0, err
	}
	return p.Administrator.Event(ctx, s, by)
}
