/* Carries out requests to the nodes' disks, and records what a power loss did to them. */
#include "harness/worlds/hosts/host.h"

#include <jansson.h>
#include <stdlib.h>

#include "base/json.h"

static json_t *describe_loss(const struct file_loss *l) {
    static const char *const names[] = {[FILE_GONE] = "is gone, because its name was not synced",
                                        [FILE_BACK] = "is back, because its removal or renaming was not synced",
                                        [FILE_REPLACED] = "is the earlier file again, because its name was not synced"};
    struct buffer text = {0};
    if (l->name != FILE_STAYED) buffer_printf(&text, "; %s", names[l->name]);
    if (l->writes_lost) buffer_printf(&text, "; lost %lu write%s", l->writes_lost, plural(l->writes_lost));
    if (l->writes_torn) buffer_printf(&text, "; has %lu torn write%s", l->writes_torn, plural(l->writes_torn));
    if (l->name == FILE_STAYED && l->size_after != l->size_before)
        buffer_printf(&text, "; has %lu byte%s instead of %lu", l->size_after, plural(l->size_after), l->size_before);
    json_t *what = json_string((const char *)text.data + 2);
    buffer_free(&text);
    return what;
}

/* JSON holds only UTF-8, so in other names each byte above 127 becomes '?'. */
static json_t *file_name(const char *path) {
    json_t *name = json_string(path);
    if (name) return name;
    char *ascii = xstrdup(path);
    for (char *c = ascii; *c; c++)
        if ((unsigned char)*c >= 0x80) *c = '?';
    name = json_string(ascii);
    free(ascii);
    return name;
}

static int power_off(struct host *h, uint8_t node, bool runs) {
    filesystem_power_off(h->node[node].filesystem);
    if (!runs || filesystem_used(h->node[node].filesystem)) return 0;
    world_no_effect(h->user.world, node, "power loss", "the node has not written any file to node.folder");
    return 1;
}

static int lose_power(struct host *h, uint8_t node, struct disk_crash fate, struct error *e) {
    struct filesystem *f = h->node[node].filesystem;
    if (filesystem_power_loss(f, fate, e)) return -1;
    size_t count;
    const struct file_loss *losses = filesystem_losses(f, &count);
    for (size_t i = 0; i < count; i++) {
        const struct file_loss *l = &losses[i];
        json_t *o = json_pack("{s:o, s:o, s:I, s:I}", "file", file_name(l->path), "what", describe_loss(l),
                              "writes_lost", (json_int_t)l->writes_lost, "writes_torn", (json_int_t)l->writes_torn);
        char *text = shorten_json_numbers(json_dumps(o, JSON_COMPACT));
        world_sample(h->user.world, (struct sample){.kind = SAMPLE_LOSS, .node = node}, text);
        free(text);
        json_decref(o);
    }
    return confinement_reboot(h->confinement[node], e);
}

static void sync_disk(struct filesystem *disk) {
    struct disk_sync all = filesystem_begin_sync(disk);
    all.error_ppm = all.lie_ppm = 0;
    filesystem_end_sync(disk, &all);
}

int host_disk(struct host *h, uint8_t node, struct disk_request request, struct error *e) {
    if (h->files) return h->files->disk(h, node, request), 0;
    struct filesystem *f = h->node[node].filesystem;
    if (request.kind == DISK_ERASE) return host_erase_node(h, node, e);
    if (request.kind == DISK_REBOOT) return confinement_reboot(h->confinement[node], e);
    if (request.kind == DISK_INSPECT) host_inspect_node(h, node);
    if (!f) return 0;
    if (request.kind == DISK_CONFIGURE) filesystem_configure(f, request.settings);
    if (request.kind == DISK_WRITE_BACK) filesystem_writeback_tick(f);
    if (request.kind == DISK_SYNC) sync_disk(f);
    if (request.kind == DISK_POWER_OFF) return power_off(h, node, request.node_runs);
    return request.kind == DISK_POWER_LOSS ? lose_power(h, node, request.fate, e) : 0;
}
