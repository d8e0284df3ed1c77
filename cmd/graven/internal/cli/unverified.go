package cli

import "graven/internal/format/notice"

// Unverified says on standard error that an answer has no proof, if it comes from a server.
func (a *App) Unverified(what string) {
	a.NoteUnverified(what + " comes from the server and is unverified")
}

// NoteUnverified is [App.Unverified] with a whole sentence. It is silent with -o json and -o csv, because scripts that
// parse those often read standard error with them.
func (a *App) NoteUnverified(parts ...any) {
	text := notice.Of(parts...)
	if a.Conf.Server != "" && !a.JSON() && !a.CSV() && a.root().unverified != text.Text {
		a.root().unverified = text.Text
		a.Talk("note: %s", text)
	}
}

// IfUnverified returns the words that mark an answer without a proof, or "" if answers come from the store's files.
func (a *App) IfUnverified(mark string) string {
	if a.Conf.Server == "" {
		return ""
	}
	return mark
}
