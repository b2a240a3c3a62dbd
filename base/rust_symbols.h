/* Reads the symbols of Rust's mangling scheme v0 (RFC 2603), which current compilers use by default. */
#pragma once

/* Returns a name such as "kv::Store::get" or "<kv::Store as core::ops::Drop>::drop", which the caller frees. It is
 * written as in Rust's older scheme, and has no generic arguments. A type without a name, such as a tuple, is "_".
 * Returns NULL for any other symbol. */
char *rust_symbol_name(const char *symbol);
