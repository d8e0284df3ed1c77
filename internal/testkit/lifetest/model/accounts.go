package model

import "time"

// Add adds a version that was just written, and starts its period if that depends on an account.
func (m *Vault) Add(v *Version) {
	if m.Classes[v.Class].FromEvent {
		v.Late = m.Left[v.Person]
		v.Waits = !v.Late
	}
	m.Versions = append(m.Versions, v)
}

// CloseAccount starts the periods of a person's versions that wait.
func (m *Vault) CloseAccount(person string, now time.Time) {
	m.Left[person] = true
	for _, v := range m.Where(func(v *Version) bool { return v.Person == person && v.Waits }) {
		v.Waits, v.Start = false, now
	}
}

// ReopenAccount makes the versions wait that were written since a person's account was closed.
func (m *Vault) ReopenAccount(person string) {
	m.Left[person] = false
	for _, v := range m.Where(func(v *Version) bool { return v.Person == person && v.Late }) {
		v.Waits, v.Late = true, false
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
