package uploads

// await ends the uploads of a session when it ends. The caller holds u.mu.
func (u *Set) await(session <-chan struct{}) {
	if u.sessions == nil {
		u.sessions, u.ended = map[<-chan struct{}]bool{}, make(chan struct{})
	}
	if u.sessions[session] {
		return
	}
	u.sessions[session] = true
	go func() {
		select {
		case <-session:
		case <-u.ended:
			return
		}
		u.mu.Lock()
		defer u.mu.Unlock()
		delete(u.sessions, session)
		for id, up := range u.list {
			if up.session == session {
				u.forget(id)
			}
		}
	}()
}
