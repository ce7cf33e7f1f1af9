package storelayout

import "errors"

// ErrIdentityLost says that a directory has a log, but that its identity is missing or garbled.
var ErrIdentityLost = errors.New("its log may be whole, so follow " + IdentityManual)

// IdentityManual names the steps that recover such a directory.
const IdentityManual = `"If identity.json is lost" in docs/RECOVERY.md`
