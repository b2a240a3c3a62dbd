/* harrow's version. The Makefile reads it from here. */
#pragma once

#define HARROW_VERSION "0.1.0"
