package filetree

import "graven/cmd/graven/internal/files/treemeta"

// EachFile calls visit with the path of each file that an import would consider. Its key is the prefix and that path.
func (t *Tree) EachFile(visit func(path string)) { t.top.eachFile("", visit) }

func (n *node) eachFile(base string, visit func(path string)) {
	for i := range n.children {
		switch child := &n.children[i]; {
		case child.held:
		case child.Kind == treemeta.File:
			visit(base + child.Name)
		default:
			child.eachFile(base+child.Name+"/", visit)
		}
	}
}
