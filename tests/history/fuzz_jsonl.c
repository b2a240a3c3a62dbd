/* Any bytes as JSON lines: an import refuses or takes them, the quick reader as the strict one, and what it took comes
 * back equal through an export. */
#include <stdio.h>
#include <stdlib.h>

#include "history/formats/import.h"
#include "tests/history/histories.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A blank before a line keeps the quick reader off. */
static void strict_says_the_same(const uint8_t *data, size_t size, const struct history *quick,
                                 const struct error *refused) {
    static struct history *strict;
    struct buffer blanked = {};
    struct error e = {};
    if (!strict) strict = history_new();
    bool may_be_utf16 = memchr(data, 0, size) || (size && data[0] >= 0xfe), may_be_gzip = size && data[0] == 0x1f;
    if (may_be_utf16 || may_be_gzip) return; /* blanks would damage it */
    for (size_t i = 0; i < size; i++) {
        bool begins = i == 0 || data[i - 1] == '\n';
        if (begins && data[i] == '{') buffer_append(&blanked, " ", 1);
        buffer_append(&blanked, data + i, 1);
    }
    int rc = history_import(bytes_of(blanked.data, blanked.size), "input", FORMAT_JSONL, strict, nullptr, &e);
    assert((rc == 0) == (refused->text[0] == 0) && strcmp(e.text, refused->text) == 0);
    if (rc == 0 && !histories_equal(quick, strict, &e)) {
        fprintf(stderr, "%s\n", e.text);
        abort();
    }
    buffer_free(&blanked);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    static struct history *h, *again;
    struct error e = {};
    if (!h) {
        h = history_new();
        again = history_new();
    }
    int refused = history_import(bytes_of(data, size), "input", FORMAT_JSONL, h, nullptr, &e);
    strict_says_the_same(data, size, h, &e);
    if (refused) {
        assert(e.text[0]);
        return 0;
    }
    char *text = nullptr;
    size_t text_size = 0;
    FILE *out = open_memstream(&text, &text_size);
    int rc = history_export(h, FORMAT_JSONL, out, &e);
    fclose(out);
    assert(rc == 0);
    rc = history_import(bytes_of(text, text_size), "exported", FORMAT_JSONL, again, nullptr, &e);
    assert(rc == 0);
    assert(histories_equal(h, again, &e));
    free(text);
    return 0;
}
