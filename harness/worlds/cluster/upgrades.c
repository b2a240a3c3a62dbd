/* Changes what a node starts from: other settings of the target, such as another program, or another node's backup. */
#include "harness/worlds/cluster/internal.h"

#include <stdlib.h>

#include "base/program.h"
#include "nemesis/filesystem/filesystem.h"

int node_command(struct cluster *c, struct third_party_target *file, uint8_t node, struct third_party_command *out,
                 struct error *e) {
    struct third_party_cluster layout = c->host->layout;
    char **settings = third_party_settings(file, node_target(c, node)->spec, e);
    if (!settings) return -1;
    layout.settings = (const char *const *)settings;
    int failed = c->node[node].restoring ? third_party_restore_command(file, &layout, node, out, e)
                                         : third_party_command(file, &layout, node, out, e);
    third_party_settings_free(settings);
    return failed;
}

static int find_program(struct host *h, uint8_t node, const char *name, struct error *e) {
    if (h->files) return h->files->need(h, node, name), 0;
    char *path = program_find(name);
    int failed = path ? 0 : error_set(e, "there is no program %s", name);
    free(path);
    return failed;
}

/* A node that cannot start makes a run invalid, which a mistyped path must not. */
static int check_programs(struct cluster *c, uint8_t node, struct error *e) {
    const struct target *t = node_target(c, node);
    struct third_party_command command;
    if (!t->file) return *t->bin ? find_program(c->host, node, t->bin, e) : 0;
    if (node_command(c, t->file, node, &command, e)) return -1;
    int failed = command.argv ? find_program(c->host, node, command.argv[0], e) : 0;
    for (size_t i = 0; i < command.programs_count && !failed; i++)
        failed = find_program(c->host, node, command.programs[i].argv[0], e);
    third_party_command_free(&command);
    return failed;
}

/* Vacant places get the settings too, since nobody installs the old version after an upgrade has begun. */
int nodes_change_settings(struct cluster *c, uint32_t nodes, const char *settings, struct error *e) {
    if (!strchr(settings, '=')) return error_set(e, "\"%s\" is not a setting; write NAME=VALUE", settings);
    char *spec = xformat("%s:%s", c->target->spec, settings);
    const struct target *t = target_get(spec, e);
    free(spec);
    if (!t) return -1;
    EACH_PLACE(node, nodes | c->world.vacant) c->node[node].target = t;
    EACH_PLACE(node, nodes & ~c->world.vacant)
        if (check_programs(c, (uint8_t)node, e)) return -1;
    return 0;
}

void node_log_settings(const struct cluster *c, uint8_t node) {
    char *text = xformat("starts with %s", node_target(c, node)->spec + strlen(c->target->spec) + 1);
    log_node_event(c, node, text);
    free(text);
}

int nodes_copy_backup(struct cluster *c, uint8_t source, struct error *e) {
    if (c->host->files) return error_set(e, "harrow cannot restore a backup across hosts; remove --hosts");
    for (uint8_t node = 0; node < c->config.nodes; node++) {
        if (c->node[node].programs != 1) return error_set(e, "harrow cannot restore nodes with named programs");
        if (filesystem_copy_image(c->host->node[node].filesystem, c->host->node[source].filesystem, e)) return -1;
        c->node[node].restoring = c->target->file != NULL;
        if (check_programs(c, node, e)) return -1;
    }
    return 0;
}
