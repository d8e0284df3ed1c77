package mesh

// ListenSpeaking is Listen in a build that speaks other protocols.
func ListenSpeaking(o Options, lowest, highest uint16) (*Mesh, error) {
	return listen(o, span{lowest, highest})
}
