/* Reads the symbols of Rust's mangling scheme v0 (RFC 2603), which current compilers use by default. */
#pragma once

/* Returns a name such as "kv::Store::get" or "<kv::Store as core::ops::Drop>::drop", which the caller frees. It is
 * written as in Rust's older scheme, and has no generic arguments. A type without a name, such as a tuple, is "_".
 * Returns NULL for any other symbol. */
char *rust_symbol_name(const char *symbol);

/* Returns the first crate in the symbol, which the caller frees, or NULL. For a method, that is the crate which has its
 * `impl`. The rest of the symbol need not be readable. */
char *rust_symbol_crate(const char *symbol);
