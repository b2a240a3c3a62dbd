/* harrow's version and build (docs/reference/releases.md). The Makefile reads the version from here. */
#pragma once

#define HARROW_VERSION "0.8.0"

/* The version, the commit and a hash of the sources. It is in a generated file, so a new commit recompiles only
 * that. */
extern const char harrow_build[];
