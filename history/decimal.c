/* Numbers with a point or an exponent, and dates, as text (syntax_internal.h): exact, and the same in every locale. */
#include "history/syntax_internal.h"

#include <stdckdint.h>
#include <time.h>

#define EXPONENT_MAX 100000

static bool take_digits(const uint8_t **at, const uint8_t *end, bool fraction, struct decimal *out) {
    const uint8_t *start = *at;
    for (; *at < end && **at >= '0' && **at <= '9'; (*at)++) {
        uint64_t digit = (uint64_t)(**at - '0');
        out->full |= out->digits > (UINT64_MAX - digit) / 10;
        if (out->full) {
            out->rounded |= digit > 0;
            out->exponent += !fraction;
        } else {
            out->digits = out->digits * 10 + digit;
            out->exponent -= fraction;
        }
    }
    return *at > start;
}

bool decimal_of(struct bytes text, struct decimal *out) {
    const uint8_t *at = text.data, *end = at + text.size;
    int32_t exponent = 0;
    *out = (struct decimal){.negative = at < end && *at == '-'};
    if (at < end && (*at == '-' || *at == '+')) at++;
    if (!take_digits(&at, end, false, out)) return false;
    if (at < end && *at == '.') {
        at++;
        take_digits(&at, end, true, out);
    }
    if (at < end && (*at | 0x20) == 'e') {
        bool down = ++at < end && *at == '-';
        if (at < end && (*at == '-' || *at == '+')) at++;
        if (at == end) return false;
        for (; at < end && *at >= '0' && *at <= '9' && exponent < EXPONENT_MAX; at++)
            exponent = exponent * 10 + *at - '0';
        out->exponent += down ? -exponent : exponent;
    }
    while (out->digits && out->digits % 10 == 0) {
        out->digits /= 10;
        out->exponent++;
    }
    if (out->digits == 0) out->exponent = 0;
    return at == end;
}

bool decimal_magnitude(const struct decimal *d, uint64_t *out) {
    *out = d->digits;
    if (d->exponent < 0 || d->rounded) return false;
    for (int32_t i = 0; i < d->exponent; i++)
        if (ckd_mul(out, *out, UINT64_C(10))) return false;
    return true;
}

bool decimal_integer(const struct decimal *d, int64_t *out) {
    uint64_t magnitude;
    if (!decimal_magnitude(d, &magnitude) || magnitude > (uint64_t)INT64_MAX + d->negative) return false;
    *out = (int64_t)(d->negative ? 0 - magnitude : magnitude);
    return true;
}

uint64_t decimal_times(const struct decimal *d, uint64_t unit) {
    unsigned __int128 n = (unsigned __int128)d->digits * unit; /* below 10^29 */
    int32_t exponent = d->exponent;
    for (; exponent < 0 && n > 0; exponent++) n /= 10;
    for (; exponent > 0 && n > 0 && n <= UINT64_MAX; exponent--) n *= 10;
    return n > UINT64_MAX ? UINT64_MAX : (uint64_t)n;
}

struct bytes decimal_print(const struct decimal *d, char text[static DECIMAL_TEXT_BYTES]) {
    char digits[24];
    int size = snprintf(digits, sizeof digits, "%llu", (unsigned long long)d->digits), point = size + d->exponent;
    const char *sign = d->negative ? "-" : "";
    static const char zeros[] = "0000000000";
    const int zeros_max = sizeof zeros - 1;
    if (d->exponent > zeros_max || point < -zeros_max)
        size = snprintf(text, DECIMAL_TEXT_BYTES, "%s%se%d", sign, digits, d->exponent);
    else if (d->exponent >= 0)
        size = snprintf(text, DECIMAL_TEXT_BYTES, "%s%s%.*s", sign, digits, d->exponent, zeros);
    else if (point > 0)
        size = snprintf(text, DECIMAL_TEXT_BYTES, "%s%.*s.%s", sign, point, digits, digits + point);
    else
        size = snprintf(text, DECIMAL_TEXT_BYTES, "%s0.%.*s%s", sign, -point, zeros, digits);
    return bytes_of(text, (size_t)size);
}

bool decimal_date(struct bytes text, uint64_t *out_ns) {
    char copy[48] = {};
    struct tm date = {};
    struct decimal fraction = {};
    if (text.size >= sizeof copy) return false;
    memcpy(copy, text.data, text.size);
    const char *at = strptime(copy, "%Y-%m-%d", &date);
    if (!at || (*at != 'T' && *at != ' ')) return false;
    at = strptime(at + 1, "%H:%M:%S", &date);
    if (!at) return false;
    if (*at == '.' || *at == ',') {
        size_t digits = strspn(at + 1, "0123456789");
        copy[at - copy] = '.';
        copy[at - copy - 1] = '0'; /* what stood there is read */
        if (!decimal_of(bytes_of(at - 1, digits + 2), &fraction)) return false;
        at += digits + 1;
    }
    if (*at) at = strptime(at, "%z", &date); /* +02:00, -0800, Z */
    int64_t zone_s = date.tm_gmtoff, seconds = timegm(&date) - zone_s;
    if (!at || *at || seconds < 0 || seconds > INT32_MAX * INT64_C(4)) return false;
    *out_ns = (uint64_t)seconds * NS_PER_S + decimal_times(&fraction, NS_PER_S);
    return true;
}
