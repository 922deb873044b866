// Baseline for the vectors suite: runs hnswlib through its public API on one thread.
//
//     peer FILE DIM VECTORS QUERIES
//
// FILE has the vectors and then the queries, of unit length, as 32-bit floats. Each line of the input is
// "flat N", "build 0" or "hnsw EF". The reply is one line: the CPU time in seconds, and then the ten
// nearest vectors of each query ("flat" runs the first N queries).
#include <cstdio>
#include <ctime>
#include <fstream>
#include <iostream>
#include <string>
#include <vector>

#include <hnswlib/hnswlib.h>

int main(int argc, char **argv) {
    if (argc != 5) return 2;
    const size_t dim = std::stoul(argv[2]), n = std::stoul(argv[3]), queries = std::stoul(argv[4]);
    std::vector<float> all((n + queries) * dim);
    if (!std::ifstream(argv[1], std::ios::binary).read((char *)all.data(), all.size() * sizeof(float))) return 1;

    hnswlib::InnerProductSpace space(dim);
    hnswlib::BruteforceSearch<float> flat(&space, n);
    hnswlib::HierarchicalNSW<float> graph(&space, n, 16, 200);
    for (size_t i = 0; i < n; i++) flat.addPoint(&all[i * dim], i);

    std::string order;
    for (size_t arg; std::cin >> order >> arg;) {
        std::vector<size_t> found;
        auto search = [&](hnswlib::AlgorithmInterface<float> &index, size_t count) {
            for (size_t i = 0; i < count; i++)
                for (auto best = index.searchKnn(&all[(n + i) * dim], 10); !best.empty(); best.pop())
                    found.push_back(best.top().second);
        };
        const std::clock_t start = std::clock();
        if (order == "build") {
            for (size_t i = 0; i < n; i++) graph.addPoint(&all[i * dim], i);
        } else if (order == "flat") {
            search(flat, arg);
        } else {
            graph.setEf(arg);
            search(graph, queries);
        }
        std::cout << double(std::clock() - start) / CLOCKS_PER_SEC;
        for (size_t id : found) std::cout << ' ' << id;
        std::cout << std::endl;
    }
}
