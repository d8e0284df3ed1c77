// Package storesocket lets the owner of a store reach the server that holds it, through a Unix socket.
//
// # Model
//
// A server calls [Listen] while it holds the store's lock. That writes the note [NoteFile] into the store, with the
// socket's address and a token for this run. A command calls [Find], and sends the requests of the ordinary API through
// the [Client]. The server learns from [Caller] that a request has come this way.
//
// The socket is not in the store. A store's path can be too long for a socket's address, some file systems have no
// sockets, and programs that copy a folder fail on one. On Linux the address is abstract, and elsewhere it is in the
// folder for temporary files.
//
// # Invariants
//
//   - Both ends ask the kernel who the other is. They accept only root, the store's owner and their own user.
//   - A request also needs the token. So a process of the same user that cannot read the store, such as a tenant's
//     worker, gets nothing.
//   - The note names the device and inode of its folder. So a command on a copy never reaches the original's server.
//   - A note that a crash has left leads nowhere, because nobody answers at its address. It only tells of the crash.
package storesocket
