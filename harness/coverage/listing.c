/* The texts of a listing, and its stored form: the header, then each array with its size. */
#include "harness/coverage/internal.h"

uint32_t listing_add_text(struct listing *l, const char *text) {
    bool is_new;
    uint64_t *offset = map64_put(&l->known_texts, hash_bytes(bytes_str(text), 0), &is_new);
    if (is_new) {
        *offset = l->texts.size;
        buffer_append(&l->texts, text, strlen(text) + 1);
    }
    return (uint32_t)*offset;
}

bool listing_has_text(const struct listing *l, const char *text) {
    uint32_t at = 0;
    while (at < l->texts.size && strcmp(listing_text(l, at), text) != 0)
        at += (uint32_t)strlen(listing_text(l, at)) + 1;
    return at < l->texts.size;
}

void listing_store(const struct listing *l, struct buffer *out) {
    const struct buffer *arrays[] = {&l->blocks, &l->functions, &l->lines, &l->texts};
    buffer_append(out, &l->header, sizeof l->header);
    for (size_t i = 0; i < sizeof arrays / sizeof *arrays; i++) {
        buffer_append(out, &(uint32_t){(uint32_t)arrays[i]->size}, sizeof(uint32_t));
        buffer_append(out, arrays[i]->data, arrays[i]->size);
    }
}

void listing_load(struct listing *l, struct bytes stored) {
    struct buffer *arrays[] = {&l->blocks, &l->functions, &l->lines, &l->texts};
    struct reader r = {stored.data, stored.size};
    const uint8_t *header = reader_take(&r, sizeof l->header);
    if (header) memcpy(&l->header, header, sizeof l->header);
    for (size_t i = 0; i < sizeof arrays / sizeof *arrays; i++) {
        struct bytes array = read_bytes(&r);
        buffer_append(arrays[i], array.data, array.size);
    }
}

void listing_free(struct listing *l) {
    buffer_free(&l->blocks);
    buffer_free(&l->functions);
    buffer_free(&l->lines);
    buffer_free(&l->texts);
    map64_free(&l->known_texts);
}
