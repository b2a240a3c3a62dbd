/* Implements struct host_files for nodes on this machine, in real and in simulated time. */
#include "harness/worlds/hosts/host.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/file.h"
#include "base/program.h"
#include "base/text.h"

static int make_data_folder(const struct host *h, uint8_t node, struct error *e) {
    if (!h->user.target->has_data_folder) return 0;
    char *path = xformat("%s/data", disk_of(h, node));
    bool failed = mkdir(path, 0700) && errno != EEXIST;
    if (failed) error_set(e, "cannot create the directory %s: %s", path, strerror(errno));
    free(path);
    return failed ? -1 : 0;
}

static uint64_t read_clock(const void *host) {
    const struct host *h = host;
    return h->ops->now_ns(h);
}

int host_make_disk(struct host *h, uint8_t node, struct error *e) {
    const struct third_party_node *place = &h->layout.nodes[node];
    if (make_data_folder(h, node, e)) return -1;
    if (!*place->disk) return 0;
    h->has_disks = true;
    h->node[node].filesystem = filesystem_mount(place->folder, place->disk,
                                                hash_mix(h->user.config->seed, node) + h->user.config->disk_seed, e);
    if (!h->node[node].filesystem) return -1;
    filesystem_set_clock(h->node[node].filesystem, read_clock, h);
    return 0;
}

static int erase_node(struct host *h, uint8_t node, struct error *e) {
    const char *folder = h->layout.nodes[node].folder;
    if (h->node[node].filesystem) {
        if (filesystem_erase(h->node[node].filesystem, e)) return -1;
    } else if (*folder && folder_empty(folder)) {
        return error_set(e, "cannot empty the directory %s: %s", folder, strerror(errno));
    }
    if (make_data_folder(h, node, e)) return -1;
    return h->confinement[node] ? host_reboot(h, slot_of_pod(h->user.slots, node), false, e) : 0;
}

static int power_off(struct host *h, uint8_t node, bool runs) {
    filesystem_power_off(h->node[node].filesystem);
    if (!runs || filesystem_used(h->node[node].filesystem)) return 0;
    world_no_effect(h->user.world, node, "power loss", "the node has not written any file to node.folder");
    return 1;
}

static int lose_power(struct host *h, uint8_t node, const struct disk_request *r, struct error *e) {
    struct filesystem *f = h->node[node].filesystem;
    if (filesystem_power_loss(f, r->fate, e)) return -1;
    int missed = disk_crash_damages(&r->fate) ? filesystem_damage(f, r->fate, r->file, e) : 0;
    if (missed < 0) return -1;
    if (missed) world_no_effect(h->user.world, node, "disk damage", DISK_NOTHING_TO_DAMAGE);

    size_t count;
    const struct file_loss *losses = filesystem_losses(f, &count);
    for (size_t i = 0; i < count; i++)
        world_sample_json(h->user.world, world_now_ns(h->user.world), SAMPLE_LOSS, node, file_loss_json(f, &losses[i]));
    return host_reboot(h, slot_of_pod(h->user.slots, node), true, e) ? -1 : missed && r->node_runs;
}

static void sync_disk(struct filesystem *disk) {
    struct disk_sync all = filesystem_begin_sync(disk);
    all.error_ppm = all.lie_ppm = 0;
    filesystem_end_sync(disk, &all);
}

static int request_disk(struct host *h, uint8_t node, struct disk_request request, struct error *e) {
    struct filesystem *f = h->node[node].filesystem;
    if (request.kind == DISK_ERASE) return erase_node(h, node, e);
    if (request.kind == DISK_REBOOT) return host_reboot(h, slot_of_pod(h->user.slots, node), false, e);
    if (request.kind == DISK_INSPECT) host_inspect_node(h, slot_of_pod(h->user.slots, node));
    if (!f) return 0;
    if (request.kind == DISK_CONFIGURE) filesystem_configure(f, request.settings);
    if (request.kind == DISK_WRITE_BACK) filesystem_writeback_tick(f);
    if (request.kind == DISK_SYNC) sync_disk(f);
    if (request.kind == DISK_POWER_OFF) return power_off(h, node, request.node_runs);
    return request.kind == DISK_POWER_LOSS ? lose_power(h, node, &request, e) : 0;
}

static int spawn(struct host *h, uint8_t node, struct host_program p, struct error *e) {
    if (!p.input.size) return h->ops->spawn(h, node, &p, e);
    int log = h->node[node].log[0].fd, streams[3] = {memfd_create("stdin", MFD_CLOEXEC), log, log};
    p.streams = streams;
    int failed = streams[0] < 0 || pwrite(streams[0], p.input.data, p.input.size, 0) != (ssize_t)p.input.size
                     ? error_set(e, "cannot store the input of %s: %s", p.argv[0], strerror(errno))
                     : h->ops->spawn(h, node, &p, e);
    if (streams[0] >= 0) close(streams[0]);
    return failed;
}

static int write_files(struct host *h, uint8_t node, const struct third_party_preparation *p, struct error *e) {
    return third_party_preparation_write(p, disk_of(h, node), e);
}

static int copy_disk(struct host *h, uint8_t from, uint8_t to, struct error *e) {
    if (folder_copy(disk_of(h, from), disk_of(h, to), &(uint64_t){}) == 0) return 0;
    return error_set(e, "cannot copy the disk of %s: %s", node_name(from).text, strerror(errno));
}

static int copy_backup(struct host *h, uint8_t from, uint8_t to, struct error *e) {
    return filesystem_copy_image(h->node[to].filesystem, h->node[from].filesystem, e);
}

static int need(struct host *h, uint8_t node, struct host_program p, struct error *e) {
    char *path = p.image ? image_find_program(p.image, p.argv[0], p.env, e) : program_find(p.argv[0]);
    int failed = path ? 0 : p.image ? -1 : error_set(e, "there is no program %s", p.argv[0]);
    free(path);
    return failed;
}

static int check_installed(struct host *h, struct error *e) {
    const char *missing = target_missing(h->user.target);
    return missing ? error_set(e, "cannot run %s here: %s", h->user.target->spec, missing) : 0;
}

static char *follow(struct host *h, uint8_t node, uint8_t program, const char *suffix) {
    return h->user.target->assertions ? xformat("%s%s", h->layout.nodes[node].folder, suffix) : nullptr;
}

static int flush(struct host *h, struct error *e) {
    return 0;
}

const struct host_files local_files = {request_disk, spawn,           write_files, copy_disk, copy_backup,
                                       need,         check_installed, follow,      flush};
