/*
 * Sequences of file operations, as text: "put n 100; fsync n; rename n a". They run in any directory.
 *
 *     put FILE SIZE             creates or truncates the file, and writes SIZE bytes
 *     append FILE SIZE          write FILE SIZE OFFSET     direct FILE SIZE OFFSET (with O_DIRECT)
 *     truncate FILE SIZE        fallocate FILE SIZE
 *     rename FROM TO            exchange PATH PATH         link FROM TO
 *     unlink FILE               mkdir DIRECTORY
 *     fsync PATH                fdatasync PATH             syncfs
 *     wait SECONDS
 *
 * Two more steps are not the program's, so the model does not see them:
 *
 *     flusher FILE              the kernel writes the file back, as it may at any time
 *     commit                    the journal is committed, as it is when another program syncs
 *
 * Each step opens and closes its file. The first step writes the letter A, the second one B, and so on.
 */
#pragma once

#include "base/base.h"

struct stage { /* the directory in which the steps run, and the steps that differ between file systems */
    const char *folder;
    bool is_real;
    void (*wait)(void *ctx, unsigned seconds);
    void (*sync_all)(void *ctx);
    void (*commit)(void *ctx);
    void *ctx;
};

/* Creates and syncs the files with which every sequence begins: a (5000 x), b (8192 y) and d/c (100 z). */
void steps_prepare(const struct stage *s);
[[nodiscard]] bool steps_run(const struct stage *s, const char *steps); /* returns whether all steps succeeded */
bool steps_have_hidden_ones(const char *steps);
/* Returns steps that succeed. `scratch` is an empty directory. The caller frees the text. */
char *steps_draw(uint64_t seed, const char *scratch);
/* Returns all that the directory holds, such as "a=x5000,A100 d/ d/c=.100". A dot is a zero. The caller frees it. */
char *steps_outcome(const char *folder);
