package budget

import (
	"cmp"
	"slices"
	"time"
)

// reclaimEvery is how often the pool looks for leases to revoke while requests wait.
const reclaimEvery = 25 * time.Millisecond

// schedule makes sure that reclaim will run. The caller holds p.mu.
func (p *Pool[K]) schedule() {
	if p.timer == nil && len(p.waiting) > 0 {
		p.timer = time.AfterFunc(reclaimEvery, p.reclaim)
	}
}

func (p *Pool[K]) reclaim() {
	p.mu.Lock()
	victims := p.victims(time.Now())
	for _, l := range victims {
		l.revoked = true
	}
	p.timer = nil
	p.schedule()
	p.mu.Unlock()
	for _, l := range victims {
		l.terms.Revoke()
	}
}

// victims chooses the leases to revoke so that waiting requests can be granted.
func (p *Pool[K]) victims(now time.Time) (victims []*Lease[K]) {
	var overdue []*Lease[K]
	staying := p.usage.all // what is left when all revoked leases are released
	for _, a := range p.accounts {
		for l := range a.leases {
			if l.revoked {
				staying -= l.size
			} else if now.Sub(l.since) >= l.terms.For {
				overdue = append(overdue, l)
			}
		}
	}
	slices.SortFunc(overdue, func(x, y *Lease[K]) int {
		return cmp.Or(cmp.Compare(y.account.usage.all, x.account.usage.all), cmp.Compare(x.ticket, y.ticket))
	})

	// Each waiting request displaces one soft lease: of its own account if the share is the
	// obstacle, and of any account if the pool is.
	forOwn, forAny := map[*account[K]]int{}, 0
	for _, a := range p.waiting {
		if a.usage.all >= p.share {
			forOwn[a] = len(a.queue)
		} else {
			forAny += len(a.queue)
		}
	}
	for _, l := range overdue {
		switch {
		case !l.terms.Soft:
			continue
		case forOwn[l.account] > 0:
			forOwn[l.account]--
		case forAny > 0:
			forAny--
		default:
			continue
		}
		victims, staying = append(victims, l), staying-l.size
	}

	// Firm leases are the last resort, for when the soft ones that are not due yet would not help.
	needy := p.neediest()
	if needy == nil || p.usage.firm < p.limit {
		return victims
	}
	for _, l := range overdue {
		if staying >= p.limit && !l.terms.Soft && l.account.usage.all > needy.usage.all {
			victims, staying = append(victims, l), staying-l.size
		}
	}
	return victims
}
