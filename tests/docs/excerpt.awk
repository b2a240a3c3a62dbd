# Cuts new output like an old excerpt: awk -f excerpt.awk EXCERPT OUTPUT. Each group of lines between two lines "..."
# becomes the equally long group of the output that shares the most words with it. examples.sh checks the result.
NR == FNR { old[++old_count] = $0; next }
{ new[++new_count] = $0 }

function shared_words(a, b,    words, i, count) {
    for (i = split(a, words); i > 0; i--) count += index(" " b " ", " " words[i] " ") > 0
    return count
}

END {
    from = 1
    for (first = 1; first <= old_count; first += size) {
        for (size = 0; first + size <= old_count && old[first + size] != "..."; size++) continue
        if (size == 0) {
            excerpt = excerpt "...\n"
            size = 1
            continue
        }

        best = -1
        for (start = from; start + size - 1 <= new_count; start++) {
            score = 0
            for (i = 0; i < size; i++) score += shared_words(old[first + i], new[start + i])
            if (score > best) { best = score; chosen = start }
        }
        if (best <= 0) exit # nothing is similar, so a person must choose
        for (i = 0; i < size; i++) excerpt = excerpt new[chosen + i] "\n"
        from = chosen + size
    }
    printf "%s", excerpt
}
