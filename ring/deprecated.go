package ring

// Slot is the former name of [Ring.Cell].
//
// Deprecated: Use [Ring.Cell].
func (r *Ring[T]) Slot() *T { return r.Cell() }

// Release is the former name of [Ring.Free].
//
// Deprecated: Use [Ring.Free].
func (r *Ring[T]) Release() { r.Free() }
