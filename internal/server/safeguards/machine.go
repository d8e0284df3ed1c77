package safeguards

// These checks are about the process and its machine, so the vaults of a store mostly share their results.

import (
	"cmp"
	"strings"
	"time"
)

// Notice is how long before its end anything that expires is reported.
const Notice = 30 * 24 * time.Hour

// Certificate is one that a server depends on.
type Certificate struct {
	Name    string // such as "the TLS certificate"
	Expires time.Time
	Notice  time.Duration // replaces the usual 30 days if it is shorter, and not 0
	Err     error         // why its changed files are not in use
}

// Warning says if the certificate has expired, or will soon.
func (c Certificate) Warning(now time.Time) string {
	switch left := c.Expires.Sub(now); {
	case left < 0:
		return c.Name + " expired at " + timeText(c.Expires)
	case left <= min(Notice, cmp.Or(c.Notice, Notice)):
		return c.Name + " expires at " + timeText(c.Expires)
	}
	return ""
}

func (a *assessment) checkCertificates() check {
	switch {
	case a.Served && !a.Remote:
		return check{state: unknown, detail: askServer}
	case len(a.Certificates) == 0:
		return check{state: off, detail: "this process has none; that of a proxy is not checked"}
	}
	var c check
	var overdue, valid []string
	for _, one := range a.Certificates {
		if warning := one.Warning(a.Now); warning != "" {
			overdue = append(overdue, warning)
		} else {
			valid = append(valid, one.Name+" lasts until "+timeText(one.Expires))
		}
		if one.Err != nil {
			c.failure, c.cause = "the new files of "+one.Name+" cannot be loaded", one.Err.Error()
		}
	}
	c.overdue, c.detail = strings.Join(overdue, ", "), strings.Join(valid, ", ")
	return c
}

func (a *assessment) checkWrites() check {
	switch {
	case len(a.Faults) > 0:
		return check{failure: strings.Join(a.Faults, ", ")}
	case a.Served && !a.Remote:
		return check{state: unknown, detail: askServer}
	case !a.Writable && !a.mirror && !a.Cluster: // a node's faults include its vaults'
		return check{failure: "the vault accepts no writes", cause: a.status.Why.Text, advice: a.status.Why}
	}
	return check{}
}
