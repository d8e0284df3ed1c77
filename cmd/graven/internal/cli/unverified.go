package cli

// Unverified says on standard error that an answer has no proof, if it comes from a server.
func (a *App) Unverified(what string) {
	if a.Conf.Server != "" {
		a.Talk("note: %s comes from the server and is unverified", what)
	}
}
