<?php

/** The stand-in's stock holds. The plugin's SQL runs on SQLite, with the table names of either order store. */

declare(strict_types=1);

// phpcs:disable PSR1.Classes.ClassDeclaration, PSR1.Methods.CamelCapsMethodName, Squiz.Classes.ValidClassName

final class WC_Product_Simple
{
    public function __construct(private int $id = 0)
    {
    }

    public function get_stock_managed_by_id(): int
    {
        return $this->id;
    }
}

final class Holds
{
    private const COLUMNS = ['posts' => 'post_status, post_modified_gmt', 'orders' => 'status, date_updated_gmt'];

    public static self $current;
    public string $query;
    public bool $isFiltered = true;
    public string $manageStock = 'yes';

    /** $table is posts or orders. */
    public function __construct(private string $table)
    {
        self::$current = $this;
        $columns = self::COLUMNS[$table];
        $status = strtok($columns, ',');
        $this->query = "SELECT CAST(SUM(stock_quantity) AS TEXT) FROM holds JOIN $table ON id = order_id"
            . " WHERE $table.$status IN ( 'wc-checkout-draft', 'wc-pending' ) AND product_id = %d";
        $GLOBALS['wpdb']->query("CREATE TABLE $table (id INTEGER PRIMARY KEY, $columns)");
        $GLOBALS['wpdb']->query('CREATE TABLE holds (order_id INTEGER, product_id INTEGER, stock_quantity INTEGER)');
    }

    public function add(WC_Order $order, int $product, int $quantity): void
    {
        $GLOBALS['wpdb']->query("INSERT INTO holds VALUES ({$order->get_id()}, $product, $quantity)");
    }

    /** Writes the order's row. Only trash has no prefix. */
    public function saveStatus(WC_Order $order, string $status): void
    {
        $status = $status === 'trash' ? $status : "wc-$status";
        $now = gmdate('Y-m-d H:i:s', Shop::$now);
        $GLOBALS['wpdb']->query("REPLACE INTO $this->table VALUES ({$order->get_id()}, '$status', '$now')");
    }

    /** Runs the hook that follows the reduction of one item's stock. */
    public function take(WC_Order $order, int $product, int $quantity): void
    {
        $change = ['product' => new WC_Product_Simple($product), 'from' => 10, 'to' => 10 - $quantity];
        Call::$current->run('woocommerce_reduce_order_item_stock', new stdClass(), $change, $order);
    }
}

function wc_get_held_stock_quantity(WC_Product_Simple $product): int
{
    $query = sprintf(Holds::$current->query, $product->get_stock_managed_by_id());
    if (Holds::$current->isFiltered) {
        $query = Call::$current->run('woocommerce_query_for_reserved_stock', $query);
    }
    return (int) $GLOBALS['wpdb']->get_var($query);
}

function get_option(string $name): string|false
{
    return $name === 'woocommerce_manage_stock' ? Holds::$current->manageStock : false;
}
