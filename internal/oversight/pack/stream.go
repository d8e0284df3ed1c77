package pack

// StreamError begins the last line that a server sends before it breaks off a package's tar stream. The rest of the line is
// the error as a JSON object.
const StreamError = "\ngraven-error: "
