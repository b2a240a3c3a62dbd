/* What `digest` of a target file said about the state of a node. */
#pragma once

#include "base/base.h"

struct node_digest {
    enum { DIGEST_MISSING, DIGEST_NO_DATA /* the node keeps no copy of the data */, DIGEST_KNOWN } state;
    uint64_t hash;
    char text[48];    /* the digest, for messages */
    char version[48]; /* only digests of the same version can be compared; "" if the file gives none */
    struct error why; /* the reason for DIGEST_MISSING */
};
