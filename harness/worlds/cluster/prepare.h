/* Private to harness/worlds/cluster: runs the commands of a target file's `prepare` before the cluster's host exists, on a
 * host of their own (prepare.c). In real time they fill the nodes' disks in the run's folder. In simulated time they
 * fill images in a cache (images.c), which each run copies. */
#pragma once

#include "harness/worlds/cluster/cluster.h"

struct image {
    char *entry; /* its folder in the cache; NULL if the node has no image */
    int lock;    /* held from image_open to image_close, so that no other run replaces the entry meanwhile */
    uint64_t key, checksum;
    bool is_new; /* this run has made the entry, or tried to */
};

/* Does nothing for a target without `prepare`. `images` must be zeroed; close them even after a failure. */
int prepare_nodes(const struct world_config *config, const struct target *target, host_maker *make_host,
                  struct image images[RUN_NODES_MAX], struct error *e);

/* For nodes on other machines: checks that those have the target's program, and runs `prepare` there. */
int prepare_elsewhere(struct host *h, struct error *e);
/* Starts a program of a target file. A node on another machine first gets the files that were written for it. */
int prepare_spawn(struct host *h, uint8_t node, const struct host_program *p, struct error *e);

struct cluster;
/* Prepares a node that joins during the run, on the node itself. Call it in place of each start: it starts the next
 * command and sets `preparing` of the node, or else leaves that false. */
int prepare_joining_node(struct cluster *c, const struct third_party_target *file, uint8_t node, struct error *e);

/* Finds and locks the entry for this key, which may not exist yet. */
int image_open(struct image *i, uint64_t key, struct error *e);
/* Returns whether the entry is complete, and was made by this build from today's programs and files. `source` is the
 * checksum of the image that it began with, or 0. */
bool image_is_current(struct image *i, uint64_t source);
int image_clear(struct image *i, struct error *e); /* leaves an empty entry */
/* Adds a copy of `disk` to the entry, and the findings in `h`. */
int image_save(struct image *i, const char *disk, const struct history *h, struct error *e);
int image_stamp(const struct image *i, uint64_t source, struct error *e); /* marks the entry as complete */
int image_copy(const struct image *i, const char *disk, struct error *e);
/* Copies the images to the nodes' disks, and adds the findings of their commands to the host's world. */
int images_install(const struct image images[RUN_NODES_MAX], const struct host *h, struct error *e);
/* Unlocks the entries. If one is new, first removes others until the cache is within its limit. */
void images_close(struct image images[RUN_NODES_MAX]);
