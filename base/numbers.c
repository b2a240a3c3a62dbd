/* Comparators for sorting, and histograms. */
#include "base/base.h"

int order_u32(const void *a, const void *b) {
    uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return (x > y) - (x < y);
}

int order_u64(const void *a, const void *b) {
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

int order_double(const void *a, const void *b) {
    double x = *(const double *)a, y = *(const double *)b;
    return (x > y) - (x < y);
}

int order_strings(const void *a, const void *b) {
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

uint32_t histogram_bucket(uint64_t value, uint32_t part_bits) {
    uint32_t magnitude = 63u - (uint32_t)__builtin_clzll(value | 1);
    uint32_t shift = magnitude > part_bits ? magnitude - part_bits : 0;
    return (shift << part_bits) + (uint32_t)(value >> shift);
}

uint64_t histogram_bucket_max(uint32_t bucket, uint32_t part_bits) {
    uint32_t parts = 1u << part_bits;
    if (bucket < 2 * parts) return bucket;
    return ((uint64_t)(bucket % parts + parts + 1) << (bucket / parts - 1)) - 1;
}

void histogram_add(struct histogram *h, uint64_t value) {
    h->count++;
    if (value > h->max) h->max = value;
    h->buckets[histogram_bucket(value, HISTOGRAM_PART_BITS)]++;
}

uint64_t histogram_quantile(const struct histogram *h, uint64_t permille) {
    uint64_t rank = (h->count * permille + 999) / 1000, seen = h->buckets[0];
    uint32_t bucket = 0;
    while (seen < rank) seen += h->buckets[++bucket];
    uint64_t value = histogram_bucket_max(bucket, HISTOGRAM_PART_BITS);
    return value < h->max ? value : h->max;
}
