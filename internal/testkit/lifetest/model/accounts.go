package model

import "time"

// Add adds a version that was just written. If its period depends on an account, it waits for the next closing.
func (m *Vault) Add(v *Version) {
	v.Waits = m.Classes[v.Class].FromEvent
	m.Versions = append(m.Versions, v)
}

// CloseAccount starts the periods of a person's versions that wait.
func (m *Vault) CloseAccount(person string, now time.Time) {
	for _, v := range m.Where(func(v *Version) bool { return v.Person == person && v.Waits }) {
		v.Waits, v.Start = false, now
	}
}

// Number returns which version of its key a version is, counted from 1.
func (m *Vault) Number(v *Version) (n int) {
	for _, o := range m.Versions {
		if o.Name == v.Name && o.Seq <= v.Seq {
			n++
		}
	}
	return n
}
