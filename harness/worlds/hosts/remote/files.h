/* The files of nodes on other machines: their disks, logs and assertions (files.c on the controller, files_agent.c on
 * the agent). No path is translated: a target file sees each node's folder as that node does. */
#pragma once

#include "harness/worlds/hosts/remote/remote_internal.h"

#define TARGET_FOLDER "/target" /* in an agent's folder: copies of files that lie beside the target file */

struct output_head {  /* begins the data of FROM_AGENT_OUTPUT */
    uint64_t time_ns; /* on the agent's clock */
    uint8_t node, program;
    uint8_t file; /* 0 for the log; otherwise 1 + an index of host_assertion_files */
    uint8_t powerless;
};

/* Call it when all agents are ready. Fills in host.files and the nodes' part of the layout. */
int files_open(struct remote *r, struct error *e);
/* Kills the nodes, and brings back captures, recordings and, unless world.discards_disks, the disks. */
void files_close(struct remote *r);
controller_handler files_on_output, files_on_notice, files_on_piece;

/* Sends some of the new output of all nodes, and all of it for the nodes in the mask. Call it every few milliseconds,
 * and before reporting an exit. */
void agent_files_send(struct agent *a, uint32_t completely);
agent_handler agent_files_set_up, agent_files_disk, agent_files_piece, agent_files_need, agent_files_follow,
    agent_files_fetch, agent_files_taken;
