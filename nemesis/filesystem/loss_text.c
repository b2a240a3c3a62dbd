/* Says what a power loss did to a file, and why. Each text continues a sentence that begins with the file's path. */
#include "base/text.h"
#include "nemesis/filesystem/internal.h"

static const char *reason_text(enum loss_reason reason, const char *not_synced) {
    static const char *const texts[] = {[LOSS_SYNC_RUNNING] = "the sync had not ended",
                                        [LOSS_SYNC_LIED] = "the disk had lied about a sync",
                                        [LOSS_SYNC_FAILED] = "a sync had failed"};
    return reason == LOSS_NOT_SYNCED ? not_synced : texts[reason];
}

static void describe_name(const struct filesystem *f, const struct file_loss *l, struct buffer *out) {
    if (l->follows_folder) {
        buffer_printf(out, "; is %s with its directory", l->name == FILE_BACK ? "back" : "gone");
        return;
    }

    struct error other = message_text(bytes_str(l->other_path ? l->other_path : ""));
    if (l->name == FILE_GONE) buffer_printf(out, "; is gone");
    if (l->name == FILE_BACK) buffer_printf(out, "; is back");
    if (l->name == FILE_REPLACED) buffer_printf(out, "; is the earlier file again");
    if (l->other_path)
        buffer_printf(out, ": the rename %s %s was lost", l->name == FILE_BACK ? "to" : "from", other.text);
    const char *not_synced = l->is_folder ? "its parent directory was not synced" : "its directory was not synced";
    buffer_printf(out, ", because %s", reason_text(l->name_reason, not_synced));
    if (l->was_synced && f->settings.folder_sync)
        buffer_printf(out, "; it had synced data, which ext4, XFS and btrfs would have kept");
}

static void describe_data(const struct file_loss *l, struct buffer *out) {
    size_t start = out->size;
    if (l->writes_lost) buffer_printf(out, "; lost %lu write%s", l->writes_lost, plural(l->writes_lost));
    if (l->writes_torn)
        buffer_printf(out, "%s has %lu torn write%s", out->size > start ? " and" : ";", l->writes_torn,
                      plural(l->writes_torn));
    bool has_other_size = l->name == FILE_STAYED && l->size_after != l->size_before;
    if (out->size == start && has_other_size && !l->is_damage) buffer_printf(out, "; lost a change of its length");
    if (out->size > start) buffer_printf(out, ", because %s", reason_text(l->data_reason, "the file was not synced"));

    const char *has = out->size > start ? "; it now has" : "; has";
    if (has_other_size)
        buffer_printf(out, "%s %lu byte%s instead of %lu", has, l->size_after, plural(l->size_after), l->size_before);
    if (l->has_zeros) buffer_printf(out, "%s zeros in place of data", has_other_size ? ", with" : has);
    if (l->has_flipped_bit) buffer_printf(out, "; has a flipped bit in byte %lu", l->flipped_at);
}

static const char *kind_of_change(const struct file_loss *l) {
    if (l->is_damage) return "damage";
    if (l->follows_folder) return "directory";
    if (l->name == FILE_STAYED) return "data";
    return l->name == FILE_BACK && l->other_path ? "old_name" : "name";
}

json_t *file_loss_json(const struct filesystem *f, const struct file_loss *l) {
    struct buffer text = {};
    if (l->name != FILE_STAYED) describe_name(f, l, &text);
    describe_data(l, &text);
    json_t *o = json_pack(
        "{s:o, s:o, s:s, s:s, s:b, s:I, s:I}", "file", json_text(message_text(bytes_str(l->path)).text), "what",
        json_text(text.size ? buffer_text(&text) + strlen("; ") : "is unchanged"), "change", kind_of_change(l),
        "filesystem", f->settings.folder_sync ? "folder_sync" : filesystem_names[f->settings.type], "was_synced",
        l->was_synced, "writes_lost", (json_int_t)l->writes_lost, "writes_torn", (json_int_t)l->writes_torn);
    buffer_free(&text);
    return o;
}
